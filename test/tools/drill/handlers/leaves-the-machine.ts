/**
 * A job that calls a host which the drill takes for another machine. It is the job's own server, so the call stays here even if
 * the drill lets it through. The error of fetch does not name the cause.
 */
import { once } from 'node:events'
import { createServer } from 'node:http'
import type { AddressInfo } from 'node:net'
import type { DrillFile } from '../../../../tools/drill/file/format.ts'

const file: DrillFile = {
  start: () => async () => {
    const server = createServer((_request, response) => response.end()).listen(0, '127.0.0.1')
    await once(server, 'listening')
    const { port } = server.address() as AddressInfo
    await fetch(`http://[::ffff:127.0.0.1]:${port}/`).finally(() => server.close())
  },
  effects: 'select 0',
  settleMs: 500,
}

export default file
