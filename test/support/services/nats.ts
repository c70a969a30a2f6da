/** A private NATS server with JetStream, from Debian. It ends with this process. */
import { spawn } from 'node:child_process'
import { once } from 'node:events'
import { existsSync } from 'node:fs'
import { mkdtemp, rm } from 'node:fs/promises'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { createInterface } from 'node:readline'
import { installedForHeavy } from './heavy.ts'

const SERVER = '/usr/sbin/nats-server'

export const canStartNats: boolean = installedForHeavy('nats-server', existsSync(SERVER))

/** The server chooses a free port. The shell ends with the server, and ends the server when its pipe closes. */
const SCRIPT = `
{ "$1" --addr 127.0.0.1 --port -1 --jetstream --store_dir "$2"; kill -KILL 0; } &
read -r _
rm -rf "$2"
kill -KILL 0
`

export async function startNats(): Promise<{ readonly url: string; stop(): Promise<void> }> {
  const folder = await mkdtemp(join(tmpdir(), 'effectively-once-nats-'))
  const child = spawn('/bin/sh', ['-c', SCRIPT, 'nats', SERVER, folder], {
    detached: true,
    stdio: ['pipe', 'ignore', 'pipe'],
  })
  const ended = once(child, 'exit')
  const stop = async () => {
    child.stdin.end()
    await ended
    await rm(folder, { recursive: true, force: true })
  }
  const log: string[] = []
  for await (const line of createInterface(child.stderr)) {
    log.push(line)
    const [, address] = /Listening for client connections on (\S+)/.exec(line) ?? []
    if (address === undefined) continue
    child.stderr.resume()
    return { url: `nats://${address}`, stop }
  }
  await stop()
  throw new Error(`nats-server ended while starting:\n${log.join('\n')}`)
}
