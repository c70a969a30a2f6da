/**
 * API report: all exports of the entry points, as text in api/entry-points.api.md, reviewed like code.
 *
 * Each entry point is a namespace that lists its names. A type stands there once, however many entry points show it. `npm run api` writes
 * the report; with `--check` a difference is an error. Needs a build.
 */
import { existsSync, mkdirSync, readdirSync, rmSync, writeFileSync } from 'node:fs'
import { relative, resolve } from 'node:path'
import { Extractor, ExtractorConfig, ExtractorLogLevel } from '@microsoft/api-extractor'
import { entryPoints } from '../build/entry-points.ts'

const REPORT = 'entry-points.api.md'
const check = process.argv.includes('--check')
const reportFolder = resolve('api')
const work = resolve('.tmp/api')
mkdirSync(reportFolder, { recursive: true })
mkdirSync(work, { recursive: true })

const problems = entryPoints()
  .filter(({ types }) => !existsSync(types))
  .map(({ specifier, types }) => `${specifier}: ${types} is not built`)

/** `postgresDoor`, because the entry point exports `postgres`. */
const nameOf = (label: string): string =>
  `${label.replaceAll(/-(.)/g, (_, letter: string) => letter.toUpperCase())}Door`
const entry = resolve(work, 'entry-points.d.ts')
writeFileSync(
  entry,
  entryPoints()
    .map(({ label, module }) => `export * as ${nameOf(label)} from '${relative(work, resolve(module))}'\n`)
    .join(''),
)

if (problems.length === 0) {
  const config = ExtractorConfig.prepare({
    configObject: {
      projectFolder: resolve('.'),
      mainEntryPointFilePath: entry,
      compiler: { tsconfigFilePath: resolve('tsconfig.json') },
      apiReport: {
        enabled: true,
        reportFileName: REPORT,
        reportFolder,
        reportTempFolder: work,
        includeForgottenExports: true,
      },
      docModel: { enabled: false },
      dtsRollup: { enabled: false },
      tsdocMetadata: { enabled: false },
      messages: {
        compilerMessageReporting: { default: { logLevel: ExtractorLogLevel.Error } },
        extractorMessageReporting: { default: { logLevel: ExtractorLogLevel.None } },
        tsdocMessageReporting: { default: { logLevel: ExtractorLogLevel.None } },
      },
    },
    configObjectFullPath: undefined,
    packageJsonFullPath: resolve('package.json'),
  })
  const result = Extractor.invoke(config, {
    localBuild: !check,
    messageCallback: (message) => {
      message.handled = true
      if (message.logLevel === ExtractorLogLevel.Error) problems.push(message.text)
    },
  })
  if (result.apiReportChanged && check) problems.push(`api/${REPORT} is not up to date`)
}
for (const name of readdirSync(reportFolder).filter((file) => file !== REPORT)) {
  if (check) problems.push(`api/${name} is not the report`)
  else rmSync(resolve(reportFolder, name))
}
for (const problem of problems) console.error(problem)
if (problems.length > 0) {
  console.error('Run `npm run api` after a build and review the difference like code.')
  process.exitCode = 1
} else {
  console.log(`the API report is ${check ? 'up to date' : 'written'}`)
}
