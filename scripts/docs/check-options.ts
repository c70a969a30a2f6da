/** Checks that docs/reference/options.md matches the docstrings; `--write` writes it. */
import { checkOrWrite } from './generated-page.ts'
import { optionsDoc } from './options-doc.ts'

checkOrWrite('docs/reference/options.md', optionsDoc(), 'docs:options')
