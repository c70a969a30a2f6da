/** Raises the revision of the functions if their text has changed. With `--check` that is an error. It needs no database. */
import { writeFileSync } from 'node:fs'
import { REVISION } from '../../src/adapters/stores/postgres/schema/functions-revision.ts'
import { FUNCTIONS } from '../../src/adapters/stores/postgres/schema/migration-files.ts'

if (FUNCTIONS.checksum !== REVISION.checksum) {
  if (process.argv.includes('--check')) {
    console.error(`The SQL functions have changed since revision ${REVISION.revision}. Run \`npm run schema\`.`)
    process.exit(1)
  }
  writeFileSync(
    'src/adapters/stores/postgres/schema/functions-revision.ts',
    `// Written by \`npm run schema\`, which raises the revision if the checksum of the functions has changed.
export const REVISION = {
  revision: ${REVISION.revision + 1},
  checksum: '${FUNCTIONS.checksum}',
}
`,
  )
}
