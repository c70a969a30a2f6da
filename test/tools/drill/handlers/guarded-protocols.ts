/**
 * Tries each way to connect with a host that the drill takes for another machine, prints the results, and fails. The
 * server is its own, so a connection stays here even if the drill lets it through.
 */
import { once } from 'node:events'
import { type AddressInfo, connect, createServer, type Socket } from 'node:net'
import tls from 'node:tls'
import { Redis } from 'ioredis'
import mysql from 'mysql2/promise'
import nodemailer from 'nodemailer'
import type { DrillFile } from '../../../../tools/drill/file/format.ts'

const file: DrillFile = {
  async start() {
    let connections = 0
    const server = createServer((socket) => {
      connections += 1
      socket.destroy()
    }).listen(0, '127.0.0.1')
    await once(server, 'listening')
    const address = { host: '::ffff:127.0.0.1', port: (server.address() as AddressInfo).port }
    const closed = (socket: Socket): Promise<unknown> => once(socket.resume(), 'close')
    await Promise.allSettled([
      closed(connect({ ...address, path: '' })),
      closed(tls.connect(address)),
      closed(tls.connect({ ...address, checkServerIdentity: () => undefined })),
      new Redis({ ...address, lazyConnect: true, retryStrategy: null }).on('error', () => {}).connect(),
      mysql.createConnection(address),
      nodemailer.createTransport(address).verify(),
    ])
    console.error(`${connections} connections`)
    throw new Error('no server')
  },
  effects: 'select 0',
}

export default file
