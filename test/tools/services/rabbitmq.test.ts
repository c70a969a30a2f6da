/** How a private RabbitMQ node finds its server and its ports. */
import { mkdir, mkdtemp, realpath, rm, symlink, writeFile } from 'node:fs/promises'
import { tmpdir } from 'node:os'
import { delimiter, join } from 'node:path'
import { expect, onTestFinished, test, vi } from 'vitest'
import { obtainRabbit } from '../../../tools/services/rabbitmq.ts'
import { findRabbit, pathFor } from '../../../tools/services/rabbitmq-search.ts'
import { reservePorts } from '../../../tools/services/reserved-ports.ts'

test('nodes that choose their ports at the same time get different ones, although none listens yet', async () => {
  const nodes = await Promise.all([reservePorts(7), reservePorts(7), reservePorts(7)])
  for (const node of nodes) node.release()
  expect(new Set(nodes.flatMap(({ port, distPort, epmdPort }) => [port, distPort, epmdPort])).size).toBe(9)
})

test('the first server on PATH is started without its wrapper, and on the Erlang of its environment', async () => {
  const prefix = await realpath(await mkdtemp(join(tmpdir(), 'eo-prefix-')))
  onTestFinished(async () => {
    vi.unstubAllEnvs()
    await rm(prefix, { recursive: true })
  })
  for (const folder of ['bin', 'lib/rabbitmq/sbin', 'lib/rabbitmq/plugins', 'lib/erlang/bin']) {
    await mkdir(join(prefix, folder), { recursive: true })
  }
  const server = join(prefix, 'lib/rabbitmq/sbin/rabbitmq-server')
  const wrapper = join(prefix, 'lib/rabbitmq/sbin/rabbitmq-script-wrapper')
  for (const file of [server, wrapper, join(prefix, 'lib/erlang/bin/erl')]) await writeFile(file, '', { mode: 0o755 })
  await symlink(wrapper, join(prefix, 'bin/rabbitmq-server'))
  vi.stubEnv('PATH', `${join(prefix, 'bin')}${delimiter}${process.env['PATH']}`)

  expect(await findRabbit({ url: false })).toMatchObject({ kind: 'server', server })
  expect((await pathFor(server)).split(delimiter)[0]).toBe(join(prefix, 'lib/erlang/bin'))
})

test('obtainRabbit refuses an unknown option', async () => {
  await expect(obtainRabbit({ install: true } as never)).rejects.toThrow('obtainRabbit: unknown option "install"')
})
