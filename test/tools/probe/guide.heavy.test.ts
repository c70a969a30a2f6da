/** One probe from end to end. */
import { execFile } from 'node:child_process'
import { readFileSync } from 'node:fs'
import { expect, test } from 'vitest'
import { anchorsOf, fencesOf } from '../../../scripts/docs/markdown.ts'
import { ORDERS, stage } from './stage.ts'

const GUIDE = readFileSync('docs/operate/drills.md', 'utf8')

test('the command of the guide prints the report of the guide, with links to its sections', async (context) => {
  const { start, client, url } = await stage(context)
  await client.query('create table effectively_once_throw_away ()')
  const { origin } = await start(ORDERS)
  const section = GUIDE.slice(GUIDE.indexOf('\n## Probe a running service\n'))
  const [line, report] = fencesOf(section).map(({ code }) => code.replaceAll('http://127.0.0.1:3000', origin))
  const { code, stdout } = await new Promise<{ code: unknown; stdout: string }>((done) => {
    execFile('sh', ['-c', String(line).replace(/postgres:\S+/, url)], (error, stdout) =>
      done({ code: error?.code, stdout }),
    )
  })
  // On a busy machine the third request may come too late for the race.
  const timeless = (printed = ''): string => printed.replace(/\d+ s\./, '').replace(/(?<=held +)[23]/, '')
  expect({ code, stdout: timeless(stdout) }).toEqual({ code: 1, stdout: timeless(report) })
  const verdicts = ['duplicate', 'lost', 'stuck', 'accepted', 'different', 'note', 'undecided', 'down', 'not-run']
  expect([...anchorsOf(GUIDE)]).toEqual(expect.arrayContaining(verdicts))
})
