/** Reads the sidebar from docs/README.md, so that the manual has one list of its pages. */
import { posix } from 'node:path'
import { pageOf } from './pages.ts'

export interface SidebarItem {
  text: string
  link?: string
  collapsed?: boolean
  items?: SidebarItem[]
}

/** Each `##` heading is a section, each row of a table a folded group, and each link a page. */
export function sidebarOf(index: string): SidebarItem[] {
  return index
    .split(/^## /m)
    .slice(1)
    .map((section) => {
      const [text = '', ...lines] = section.split('\n')
      return { text, items: lines.flatMap(itemsOf) }
    })
    .filter(({ items }) => items.length > 0)
}

function itemsOf(line: string): SidebarItem[] {
  const items = [...line.matchAll(/\[([^\]]+)\]\(([^)]+)\)/g)].map(([, label = '', target = '']) => ({
    text: label.replaceAll('`', ''),
    link: pageOf(posix.join('/docs', target)),
  }))
  const topic = /^\| (.+?) \|/.exec(line)?.[1]
  return topic === undefined || items.length === 0 ? items : [{ text: topic, collapsed: true, items }]
}
