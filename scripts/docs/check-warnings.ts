/** Checks that docs/reference/warnings.md matches the comments of `WarningCode`; `--write` writes it. */
import { checkOrWrite } from './generated-page.ts'
import { warningsDoc } from './warnings-doc.ts'

checkOrWrite('docs/reference/warnings.md', warningsDoc(), 'docs:warnings')
