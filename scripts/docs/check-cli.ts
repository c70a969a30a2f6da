/** Checks that docs/reference/cli.md matches the help of the commands; `--write` writes it. */
import { cliDoc } from './cli-doc.ts'
import { checkOrWrite } from './generated-page.ts'

checkOrWrite('docs/reference/cli.md', cliDoc(), 'docs:cli')
