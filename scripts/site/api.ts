/** Writes the API reference as Markdown, with TypeDoc: a folder for each entry point, and a page for each export. */
import { writeFileSync } from 'node:fs'
import { resolve } from 'node:path'
import {
  Application,
  Comment,
  CommentTag,
  type Context,
  Converter,
  type DeclarationReflection,
  PageEvent,
  type ProjectReflection,
  ReflectionKind,
  type TypeDocOptions,
} from 'typedoc'
import type { PluginOptions } from 'typedoc-plugin-markdown'
import { entryPoints } from '../build/entry-points.ts'

/** Has only the entry points: the project's own tsconfig.json would make TypeDoc read all tests too. */
const TSCONFIG = '.tmp/site-tsconfig.json'
const NOT_EXPORTED = 'Types that are not exported'
/** Doc comments cite guarantees and requirements for maintainers, such as "(I13, R40)". */
const CITED_IDS = /\s\((?:(?:[BIRT]|SC)\d+(?:,\s+)?)+\)/g

const OPTIONS: TypeDocOptions & PluginOptions & { placeInternalsInOwningModule: boolean } = {
  name: 'API reference',
  tsconfig: TSCONFIG,
  plugin: ['typedoc-plugin-markdown', 'typedoc-plugin-missing-exports'],
  logLevel: 'Warn',
  // `npm run types` does that.
  skipErrorChecking: true,
  excludeInternal: true,
  excludeExternals: true,
  placeInternalsInOwningModule: true,
  preservedTypeAnnotationTags: ['@throws'],
  disableSources: true,
  readme: 'scripts/site/api-introduction.txt',
  mergeReadme: true,
  groupOrder: [
    'Functions',
    'Classes',
    'Variables',
    'Constructors',
    'Properties',
    'Methods',
    'Interfaces',
    'Type Aliases',
    '*',
    NOT_EXPORTED,
  ],
  entryFileName: 'index',
  hidePageHeader: true,
  pageTitleTemplates: { member: '{name}' },
  sanitizeComments: true,
  useCodeBlocks: true,
  expandObjects: true,
  expandParameters: true,
  indexFormat: 'table',
  parametersFormat: 'table',
  propertiesFormat: 'table',
  propertyMembersFormat: 'table',
  typeDeclarationFormat: 'table',
  tableColumnSettings: { hideInherited: true, hideModifiers: true, hideOverrides: true },
}

/** @throws {Error} TypeDoc has warned, for example of a link tag that names nothing. */
export async function writeApiReference(out: string): Promise<void> {
  // The built declarations lack the internal members, like those that users get.
  const sources = entryPoints().map(({ source }) => resolve('dist/types', source.replace(/\.ts$/, '.d.ts')))
  writeFileSync(TSCONFIG, JSON.stringify({ extends: '../tsconfig.json', include: sources }))
  const app = await Application.bootstrapWithPlugins({ ...OPTIONS, entryPoints: sources, out })
  app.converter.on(Converter.EVENT_CREATE_DECLARATION, nameAsImported)
  markUnexported(app.converter)
  app.renderer.on(PageEvent.END, (page) => {
    page.contents &&= page.contents.replaceAll(CITED_IDS, '')
  })

  const project = await app.convert()
  if (project !== undefined) {
    showThrownClasses(project)
    app.validate(project)
    await app.generateOutputs(project)
  }
  if (app.logger.hasErrors() || app.logger.hasWarnings()) throw new Error('TypeDoc has reported the problems above')
}

/** TypeDoc names an entry point after its source file. */
function nameAsImported(_: Context, module: DeclarationReflection): void {
  if (!module.kindOf(ReflectionKind.Module)) return
  const entryPoint = entryPoints().find(({ source }) => source.replace(/(\/index)?\.ts$/, '') === module.name)
  if (entryPoint !== undefined) module.name = entryPoint.specifier
}

/** A plugin adds the types that exports refer to, after the exports are read. They must not look importable. */
function markUnexported(converter: Converter): void {
  const membersOf = ({ project }: Context) => (project.children ?? []).flatMap(({ children = [] }) => children)
  let exported = new Set<DeclarationReflection>()
  const beforePlugins = Number.MAX_SAFE_INTEGER
  converter.on(
    Converter.EVENT_RESOLVE_BEGIN,
    (context) => {
      exported = new Set(membersOf(context))
    },
    beforePlugins,
  )
  converter.on(Converter.EVENT_RESOLVE_BEGIN, (context) => {
    for (const member of membersOf(context).filter((one) => !exported.has(one))) {
      member.comment ??= new Comment()
      member.comment.blockTags.push(
        new CommentTag('@group', [{ kind: 'text', text: NOT_EXPORTED }]),
        new CommentTag('@remarks', [
          { kind: 'text', text: 'You cannot import this name. It is shown because an export refers to it.' },
        ]),
      )
    }
  })
}

/** The Markdown plugin leaves out the class in `@throws {TypeError}`. */
function showThrownClasses(project: ProjectReflection): void {
  for (const { comment } of Object.values(project.reflections)) {
    for (const tag of comment?.getTags('@throws') ?? []) {
      if (tag.typeAnnotation === undefined) continue
      tag.content.unshift(
        { kind: 'code', text: `\`${tag.typeAnnotation.slice(1, -1)}\`` },
        { kind: 'text', text: ': ' },
      )
    }
  }
}
