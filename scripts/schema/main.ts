/**
 * `npm run schema`: migrates a private PostgreSQL, checks its functions, and writes its tables into schema/. With `--check` a
 * difference is an error.
 */
import { existsSync, readdirSync, readFileSync, rmSync, writeFileSync } from 'node:fs'
import pg from 'pg'
import { migrate } from '../../src/adapters/stores/postgres/schema/migrate.ts'
import { FUNCTIONS, INDEXES, MIGRATIONS } from '../../src/adapters/stores/postgres/schema/migration-files.ts'
import { startPostgres } from '../../tools/services/postgres.ts'
import { functionProblems } from './callers.ts'
import { type Catalog, compileFunctions, readCatalog, SCHEMA } from './catalog.ts'
import { commentsOf } from './comments.ts'
import { filesOf } from './files.ts'
import { withPresentPaths } from './moved-files.ts'
import { RETIRED } from './retired-functions.ts'

const catalog = await migratedCatalog()
const problems = functionProblems(catalog, sourceText(), RETIRED)
if (problems.length > 0) {
  console.error(problems.join('\n'))
  process.exit(1)
}

const indexes = Object.entries(INDEXES).map(([name, text]) => [`indexes/${name}`, text] as const)
const made = filesOf(catalog, commentsOf({ ...MIGRATIONS, ...Object.fromEntries(indexes) }))
const files = new Map([...made].map(([name, text]) => [name, withPresentPaths(text)]))

const names = new Set([...files.keys(), ...readdirSync('schema').filter((name) => name.endsWith('.sql'))])
const stale = [...names].filter(
  (name) => !existsSync(`schema/${name}`) || readFileSync(`schema/${name}`, 'utf8') !== files.get(name),
)
if (process.argv.includes('--check') && stale.length > 0) {
  console.error(
    `schema/ differs from the migrations in ${stale.join(', ')}. Run \`npm run schema\`, and review the difference.`,
  )
  process.exit(1)
}
for (const name of stale) {
  const text = files.get(name)
  if (text === undefined) rmSync(`schema/${name}`)
  else writeFileSync(`schema/${name}`, text)
}
console.log(
  `schema/ has the ${catalog.tables.length} tables of the migrations; the functions are at revision ${FUNCTIONS.revision}`,
)

async function migratedCatalog(): Promise<Catalog> {
  const server = await startPostgres({ forgetful: true })
  // The catalog prints instants in the session's time zone.
  const pool = new pg.Pool({ connectionString: server.url, options: '-c timezone=UTC -c datestyle=ISO' })
  try {
    await migrate(pool, { schema: SCHEMA, index: 'scope' })
    const read = await readCatalog(pool)
    await compileFunctions(pool, read)
    return read
  } finally {
    await pool.end()
    await server.stop()
  }
}

function sourceText(): string {
  return readdirSync('src', { recursive: true, encoding: 'utf8' })
    .filter((path) => /(?<!\.functions)\.sql$|(?<!\.sql)\.ts$/.test(path))
    .map((path) => readFileSync(`src/${path}`, 'utf8'))
    .join('\n')
}
