import { readFileSync } from 'node:fs'
import { resolve } from 'node:path'
import { defineConfig } from 'vitepress'
import { entryPoints, manifest } from '../../build/entry-points.ts'
import { slugOf } from '../../docs/markdown.ts'
import { PAGES, SITE } from '../folders.ts'
import { boost, boostDocument, extractField, fuzzy, prefix, processTerm } from '../search.ts'
import { sidebarOf } from '../sidebar.ts'

const { name, version, description } = manifest()
const apiLinks = entryPoints().map(({ specifier }) => ({
  text: specifier.replace(`${name}/`, ''),
  link: `/api/${specifier}/`,
}))

/** The pages for users, without the lists of pages. Pages for maintainers would only distract from them. */
const SEARCHED = /^(index|CHANGELOG|SECURITY|(docs|api)\/.+(?<!\/index))\.md$/
/** These headings stand on hundreds of API pages. The search counts their text as part of the section above. */
const API_PARTS =
  /<h\d id="(call-signature|examples?|extended-by|extends|inherited-from|methods|overrides|parameters|properties|remarks|returns|see|throws|type-declaration|type-literal|type-parameters|union-members)(-\d+)?".*?<\/h\d>/g
const INDEX = { fields: Object.keys(boost), extractField, processTerm }

export default defineConfig({
  title: name,
  description,
  // Relative links let a web server offer the site under any path.
  base: './',
  srcDir: resolve(PAGES),
  outDir: resolve(SITE),
  cacheDir: resolve('node_modules/.cache/vitepress'),
  head: [['link', { rel: 'icon', href: 'data:,' }]],
  // The manual names servers that the reader has started.
  ignoreDeadLinks: 'localhostLinks',
  markdown: {
    anchor: { slugify: slugOf },
    // Pages are read as on GitHub, without the attributes, components and templates of Vue.
    component: false,
    attrs: false,
    config(md) {
      md.renderer.rules['code_inline'] = (tokens, at) =>
        `<code v-pre>${md.utils.escapeHtml(tokens[at]?.content ?? '')}</code>`
    },
  },
  // The search index is one large file, which is loaded at the first search.
  vite: { build: { chunkSizeWarningLimit: 4_000, rolldownOptions: { checks: { bundlerTimings: false } } } },
  themeConfig: {
    nav: [
      { text: 'Manual', link: '/docs/', activeMatch: '^/docs/' },
      { text: 'API reference', link: '/api/', activeMatch: '^/api/' },
      { text: version, link: '/CHANGELOG' },
    ],
    sidebar: {
      '/': sidebarOf(readFileSync('docs/README.md', 'utf8')),
      '/api/': [{ text: 'Entry points', link: '/api/', items: apiLinks }],
    },
    outline: [2, 3],
    search: {
      provider: 'local',
      options: {
        detailedView: true,
        miniSearch: { options: INDEX, searchOptions: { boost, boostDocument, fuzzy, prefix } },
        async _render(source, env, md) {
          if (!SEARCHED.test(env.relativePath)) return ''
          const html = await md.renderAsync(source, env)
          return env.relativePath.startsWith('api/') ? html.replaceAll(API_PARTS, '') : html
        },
      },
    },
  },
  transformPageData({ relativePath, frontmatter }) {
    // API pages have no reading order.
    if (relativePath.startsWith('api/')) Object.assign(frontmatter, { prev: false, next: false, pageClass: 'api' })
  },
})
