/** `npm run docs`: builds the manual and the API reference as a static site. ./README.md explains the steps. */
import { execFileSync } from 'node:child_process'
import { rmSync } from 'node:fs'
import { writeApiReference } from './api.ts'
import { brokenLinks } from './broken-links.ts'
import { PAGES, SITE } from './folders.ts'
import { copyPages } from './pages.ts'

for (const folder of [PAGES, SITE]) rmSync(folder, { recursive: true, force: true })
copyPages('.', PAGES)
await writeApiReference(`${PAGES}/api`)
execFileSync(process.execPath, ['node_modules/vitepress/bin/vitepress.js', 'build', 'scripts/site'], {
  stdio: 'inherit',
})

const problems = brokenLinks(SITE)
for (const problem of problems) console.error(problem)
if (problems.length > 0) process.exitCode = 1
else console.log(`the site is in ${SITE}; read it with: npm run docs:serve`)
