/**
 * Busy: shows that no test depends on how fast the machine is. `npm test` runs ten times in a row (`--runs N`) while
 * another process keeps one core busy from the first to the last; each run has to pass.
 */
import { spawn } from 'node:child_process'
import { once } from 'node:events'
import { parseArgs } from 'node:util'

const { values } = parseArgs({ options: { runs: { type: 'string', default: '10' } } })
const runs = Number(values.runs)

const busy = spawn(process.execPath, ['-e', 'for(;;);'], { stdio: 'ignore' })
process.once('exit', () => busy.kill('SIGKILL'))

let failed = 0
for (let run = 1; run <= runs; run += 1) {
  const startedMs = performance.now()
  const child = spawn('npm', ['test', '--silent'], {
    stdio: ['ignore', 'pipe', 'inherit'],
  })
  const chunks: Buffer[] = []
  child.stdout.on('data', (chunk: Buffer) => chunks.push(chunk))
  const [code] = (await once(child, 'close')) as [number | null]
  const seconds = Math.round((performance.now() - startedMs) / 1_000)
  if (code !== 0) {
    failed += 1
    process.stdout.write(Buffer.concat(chunks))
  }
  console.log(`run ${run} of ${runs}: ${code === 0 ? 'passed' : 'failed'} in ${seconds} s`)
}
console.log(`${runs - failed} passed, ${failed} failed, with one core kept busy`)
process.exit(failed === 0 ? 0 : 1)
