/** The frozen programs whose servers ./programs.heavy.test.ts lacks. Each gets an empty server, because their topics and queues have fixed names. */
import { existsSync, readdirSync, readFileSync } from 'node:fs'
import { expect, onTestFinished, test } from 'vitest'
import { freePort } from '../../tools/services/postgres.ts'
import { createDatabase } from '../support/database.ts'
import { runExample } from '../support/example.ts'
import { FROZEN } from '../support/frozen/examples.ts'
import { FURTHER_SERVER } from '../support/frozen/programs.ts'
import { installedServer } from '../support/services/installed.ts'
import { startKafka } from '../support/services/kafka.ts'
import { startMongo } from '../support/services/mongodb.ts'
import { startMoto } from '../support/services/moto.ts'
import { canStartNats, startNats } from '../support/services/nats.ts'

const copiesOf = (path: string) => [`${FROZEN}/${path}`].filter(existsSync)

async function forThisTest<Server extends { stop(): Promise<unknown> }>(starting: Promise<Server>): Promise<Server> {
  const server = await starting
  onTestFinished(async () => void (await server.stop()))
  return server
}

/** By the variable that a program reads: starts the server, and returns the variable's value. */
const SERVERS: Readonly<Record<string, () => Promise<string>>> = {
  KAFKA_BROKERS: async () => (await forThisTest(startKafka())).brokers.join(),
  MONGODB_URL: async () => (await forThisTest(startMongo())).url,
  SQS_ENDPOINT: async () => `http://127.0.0.1:${(await forThisTest(startMoto(String(installedServer('moto'))))).port}`,
}

const hasServers = ['kafka', 'mongodb', 'moto'].every((name) => installedServer(name) !== undefined)
const programs = copiesOf('run')
  .flatMap((folder) => readdirSync(folder).map((name) => `${folder}/${name}`))
  .filter((file) => FURTHER_SERVER.test(readFileSync(file, 'utf8')))

test.skipIf(!hasServers).for(programs)('%s prints the output in its last comment', async (file) => {
  const [code = '', output = ''] = readFileSync(file, 'utf8').split('\n// Output:\n')
  const database = await createDatabase()
  onTestFinished(() => database.drop())
  const env: Record<string, string> = { DATABASE_URL: database.url }
  for (const [name, start] of Object.entries(SERVERS)) if (code.includes(name)) env[name] = await start()
  const printed = await runExample(file, { ...env, PORT: String(await freePort()) })
  expect(printed).toBe(output.replaceAll(/^\/\/ ?/gm, '').trimEnd())
})

/** New cases may be skipped, but none may fail. */
async function expectNoFailure(suite: string, env: Readonly<Record<string, string>> = {}): Promise<void> {
  const report = await runExample(suite, { ...env, NODE_OPTIONS: '--test-reporter=tap' }).catch(
    (error: Error & { stdout?: string }) => `${error.message}\n${error.stdout}`,
  )
  expect(report, report).toMatch(/^(?!Command failed).*# pass [1-9]\d+\n# fail 0\n/s)
}

test.for(copiesOf('projects/own-store'))("the store in %s passes today's conformance suite", (folder) =>
  expectNoFailure(`${folder}/store.suite.ts`),
)

test.skipIf(!canStartNats).for(copiesOf('projects/nats'))(
  "the broker in %s passes today's conformance suite",
  async (folder) => expectNoFailure(`${folder}/adapter.suite.ts`, { NATS_URL: (await forThisTest(startNats())).url }),
)
