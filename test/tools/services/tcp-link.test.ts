import { once } from 'node:events'
import { type AddressInfo, connect, createServer } from 'node:net'
import { expect, test } from 'vitest'
import { tcpLink } from '../../../tools/services/tcp-link.ts'

test('a link that is reset while it sends its FIN closes both sockets, so the process can exit', async () => {
  const target = createServer((socket) => void socket.on('error', () => {}).resume()).listen(0, '127.0.0.1')
  await once(target, 'listening')
  const dial = () => connect({ port: (target.address() as AddressInfo).port, host: '127.0.0.1', allowHalfOpen: true })
  const [client, server] = [dial(), dial()]
  await Promise.all([once(client, 'connect'), once(server, 'connect')])
  const link = tcpLink(client, server, () => false)
  const errors: Error[] = []
  server.on('error', (error) => errors.push(error)).end()
  await new Promise((resolve) => process.nextTick(resolve))
  link.reset()
  await new Promise((resolve) => setImmediate(resolve))
  target.close()
  expect(errors).toEqual([])
  await link.closed
})
