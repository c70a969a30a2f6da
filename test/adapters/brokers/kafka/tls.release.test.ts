/** A Kafka of its own with TLS and a login. */
import { execFile } from 'node:child_process'
import { mkdtemp, readFile, rm } from 'node:fs/promises'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { promisify } from 'node:util'
import { afterAll, beforeAll, describe, test } from 'vitest'
import { kafka } from '../../../../src/adapters/brokers/kafka/index.ts'
import { Latch } from '../../../support/http/latch.ts'
import { kafkaClient } from '../../../support/kafka.ts'
import { type ClientName, clientOf, installedClients } from '../../../support/kafka-clients.ts'
import { kafkaScene, upTo } from '../../../support/scenes/kafka.ts'
import { installedServer } from '../../../support/services/installed.ts'
import { KAFKA_LOGIN, type KafkaService, startKafka } from '../../../support/services/kafka.ts'

const clients = installedServer('kafka') === undefined ? [] : installedClients()
const PASSWORD = 'only-for-tests'

describe.skipIf(clients.length === 0)('Kafka over TLS', () => {
  let server: KafkaService
  let folder: string
  beforeAll(async () => {
    folder = await mkdtemp(join(tmpdir(), 'effectively-once-tls-'))
    const openssl = (line: string) => promisify(execFile)('openssl', line.split(' '), { cwd: folder })
    for (const name of ['own', 'other']) {
      const subject = '-subj /CN=127.0.0.1 -addext subjectAltName=IP:127.0.0.1'
      await openssl(`req -x509 -newkey rsa:2048 -nodes -days 2 ${subject} -keyout ${name}.key -out ${name}.pem`)
    }
    await openssl(`pkcs12 -export -in own.pem -inkey own.key -out own.p12 -passout pass:${PASSWORD}`)
    const settings = {
      'listener.security.protocol.map': 'PLAINTEXT:PLAINTEXT,SASL:SASL_SSL,CONTROLLER:PLAINTEXT',
      'ssl.keystore.type': 'PKCS12',
      'ssl.keystore.location': join(folder, 'own.p12'),
      'ssl.keystore.password': PASSWORD,
    }
    server = await startKafka({ settings })
  }, 600_000)
  afterAll(async () => {
    await server.stop()
    await rm(folder, { recursive: true })
  })

  async function trusting(name: ClientName, authority: 'own' | 'other') {
    const [brokers, path] = [server.saslBrokers, join(folder, `${authority}.pem`)]
    const sasl = { mechanism: 'scram-sha-512', ...KAFKA_LOGIN } as const
    if (name === 'kafkajs') return kafkaClient({ brokers, sasl, ssl: { ca: await readFile(path) } })
    return clientOf(name, brokers, sasl, { 'security.protocol': 'sasl_ssl', 'ssl.ca.location': path })
  }

  test.for(clients)('%s: relay and consumer carry messages', async (name, context) => {
    const scene = await kafkaScene(name, context, { brokers: server.brokers, client: await trusting(name, 'own') })
    await scene.add(3)
    await scene.relay()
    await scene.consumer().start()
    await scene.hasApplied(3)
    context.expect(await scene.numbers()).toEqual(upTo(3))
  })

  test.for(clients)('%s: a certificate of another authority is refused, with a next step', async (name, context) => {
    const broker = kafka(await trusting(name, 'other'), { topic: 'orders' })
    const refusal = new Latch()
    const publisher = broker.openPublisher({ publishTimeoutMs: 1_000, onState: refusal.open })
    context.onTestFinished(() => publisher.close())
    await refusal.wait()
    const reason = 'reason' in publisher.state ? publisher.state.reason : ''
    context.expect(broker.advise?.(reason), reason).toContain('ssl')
  })
})
