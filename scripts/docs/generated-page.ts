/** The common end of the scripts that check a generated page, or write it if they get `--write`. */
import { readFileSync, writeFileSync } from 'node:fs'

/** @param script - The script of package.json that writes the page. */
export function checkOrWrite(page: string, text: string, script: string): void {
  if (process.argv.includes('--write')) writeFileSync(page, text)
  if (readFileSync(page, 'utf8') === text) {
    console.log(`${page} is up to date`)
  } else {
    console.error(`${page} and its source differ: run \`npm run ${script}\``)
    process.exitCode = 1
  }
}
