/** `npm run docs`: builds the manual and the API reference as a static site. ./README.md explains the steps. */
import { execFileSync } from 'node:child_process'
import { rmSync } from 'node:fs'
import { installOnDemand, ON_DEMAND } from '../on-demand/install.ts'
import { brokenLinks } from './broken-links.ts'
import { PAGES, SITE } from './folders.ts'
import { copyPages } from './pages.ts'

await installOnDemand(ON_DEMAND.site)
// A static import would look for TypeDoc before it is installed.
const { writeApiReference } = await import('./api.ts')

for (const folder of [PAGES, SITE]) rmSync(folder, { recursive: true, force: true })
copyPages('.', PAGES)
await writeApiReference(`${PAGES}/api`)
execFileSync(process.execPath, ['scripts/site/node_modules/vitepress/bin/vitepress.js', 'build', 'scripts/site'], {
  stdio: 'inherit',
})

const problems = brokenLinks(SITE)
for (const problem of problems) console.error(problem)
if (problems.length > 0) process.exitCode = 1
else console.log(`the site is in ${SITE}; read it with: npm run docs:serve`)
