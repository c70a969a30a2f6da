/** `npm run test:servers -- [--all] [NAME]...`: installs programs of ./programs.ts. Default: those that CI needs. */
import { writeFileSync } from 'node:fs'
import { parseArgs } from 'node:util'
import { PROGRAMS, pointerOf } from './programs.ts'

const { values, positionals } = parseArgs({ options: { all: { type: 'boolean' } }, allowPositionals: true })
const usual = Object.keys(PROGRAMS).filter((name) => values.all === true || PROGRAMS[name]?.isForRelease !== true)
const names = positionals.length > 0 ? positionals : usual
for (const name of names) {
  const program = PROGRAMS[name]
  if (program === undefined) throw new Error(`${name} is none of ${Object.keys(PROGRAMS).join(', ')}`)
  const { folder, versions } = await program.install()
  writeFileSync(pointerOf(name), folder)
  console.log(`${name}: ${versions}`)
}
console.log(`installed: ${names.join(', ')}`)
