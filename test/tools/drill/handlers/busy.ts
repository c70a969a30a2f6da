/** A job in an endless loop, and a program that it has started; both report their process ids. */
import { spawn } from 'node:child_process'
import type { DrillFile } from '../../../../tools/drill/file/format.ts'

const file: DrillFile = {
  // Runs in the drill's process, whose output the test reads.
  provider: async () => {
    const { createServer } = await import('node:http')
    const server = createServer((request, response) => {
      console.log(request.url?.slice(1))
      response.end()
    })
    await new Promise<void>((resolve) => server.listen(0, '127.0.0.1', resolve))
    const address = server.address()
    const port = typeof address === 'object' ? address?.port : 0
    return { url: `http://127.0.0.1:${port}`, stop: async () => void server.close() }
  },
  start:
    ({ providerUrl }) =>
    async () => {
      const program = spawn('sleep', ['600'], { stdio: 'ignore' })
      await fetch(`${providerUrl}/${process.pid},${program.pid}`)
      for (;;);
    },
  effects: 'select 0',
  settleMs: 60_000,
}

export default file
