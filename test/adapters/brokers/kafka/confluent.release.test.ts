import { execFile } from 'node:child_process'
import { once } from 'node:events'
import { copyFile, mkdir, mkdtemp, readFile, rm, stat, symlink } from 'node:fs/promises'
import { type AddressInfo, createServer, type Socket } from 'node:net'
import { join } from 'node:path'
import { promisify } from 'node:util'
import { describe, test, vi } from 'vitest'
import { folderOf } from '../../../../scripts/servers/programs.ts'
import { kafka } from '../../../../src/adapters/brokers/kafka/index.ts'
import { createDatabase } from '../../../support/database.ts'
import { eventually } from '../../../support/eventually.ts'
import { sharedKafka } from '../../../support/kafka.ts'
import { clientOf } from '../../../support/kafka-clients.ts'
import { kafkaScene, numbered } from '../../../support/scenes/kafka.ts'
import { installedServer } from '../../../support/services/installed.ts'
import { startKafka } from '../../../support/services/kafka.ts'
import { kafkaClaims } from './claims.ts'

const isMissing = sharedKafka === undefined || installedServer('confluent') === undefined
const PROGRAM = 'examples/confluent/shop.mjs'

describe.skipIf(isMissing).concurrent("Kafka with Confluent's client", () => {
  if (sharedKafka !== undefined) kafkaClaims('confluent', sharedKafka)
})

test.skipIf(isMissing)(
  "connects to a silent Kafka leave threads of Node's pool to the application",
  async ({ expect, onTestFinished }) => {
    const sockets: Socket[] = []
    const silent = createServer((socket) => sockets.push(socket.on('error', () => {}))).listen(0, '127.0.0.1')
    await once(silent, 'listening')
    const brokers = [`127.0.0.1:${(silent.address() as AddressInfo).port}`]
    const failures: unknown[] = []
    const open = () => kafka(clientOf('confluent', brokers), { topic: 'orders' }).openPublisher(options)
    const options = { publishTimeoutMs: 1_000, onState: (state: unknown) => void failures.push(state) }
    const publishers = Array.from({ length: 6 }, open)
    onTestFinished(async () => {
      await Promise.all(publishers.map((publisher) => publisher.close()))
      for (const socket of sockets) socket.destroy()
      silent.close()
    })
    await eventually('two connect', () => sockets.length >= 2)
    for (let round = 0; round < 20; round += 1) await stat('.')
    // With a full pool, `stat` would return only after a connect has failed.
    expect([failures, sockets.length]).toEqual([[], 2])
  },
)

test.skipIf(isMissing)(
  'a consumer never makes the two calls of the admin that can end the process',
  async (context) => {
    const client = clientOf('confluent', sharedKafka?.brokers ?? [])
    const admin = Object.getPrototypeOf(client.admin({} as never))
    const spies = ['fetchOffsets', 'describeGroups', 'fetchTopicOffsets'].map((name) => vi.spyOn(admin, name))
    context.onTestFinished(() => void vi.restoreAllMocks())
    const scene = await kafkaScene('confluent', context, { client })
    const consumer = scene.consumer({ source: scene.source({ startAt: 'now' }) })
    await consumer.start()
    await scene.produce([numbered(0)])
    await scene.hasNoLag()
    await consumer.stop()
    await scene.until('the group is empty', async () => (await scene.source().depth?.(context.signal))?.consumers === 0)
    context.expect(spies.map((spy) => spy.mock.calls.length > 0)).toEqual([false, false, true])
  },
)

// Its topic and group have the names of examples/snippets/kafka.ts, so it gets a node of its own.
test.skipIf(isMissing)(`${PROGRAM} prints the output in its last comment`, async ({ expect, onTestFinished }) => {
  await mkdir('.tmp', { recursive: true })
  const [folder, database, server] = await Promise.all([mkdtemp('.tmp/confluent-'), createDatabase(), startKafka()])
  onTestFinished(
    async () => void (await Promise.all([rm(folder, { recursive: true }), database.drop(), server.stop()])),
  )
  await symlink(join(folderOf('confluent') ?? '', 'node_modules'), join(folder, 'node_modules'))
  await copyFile(PROGRAM, join(folder, 'shop.mjs'))
  const env = { ...process.env, DATABASE_URL: database.url, KAFKA_BROKERS: server.brokers.join() }
  const { stdout } = await promisify(execFile)(process.execPath, [join(folder, 'shop.mjs')], { env, timeout: 120_000 })
  expect(await readFile(PROGRAM, 'utf8')).toContain(`// Output:\n// ${stdout}`)
  expect(stdout).not.toBe('')
})
