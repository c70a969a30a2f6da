/** A Kafka of its own with ACLs, and users who have only the rights that the guide names. */
import { type AclEntry, AclOperationTypes, AclPermissionTypes, AclResourceTypes, ResourcePatternTypes } from 'kafkajs'
import { afterAll, beforeAll, describe, type TestContext, test } from 'vitest'
import { kafka } from '../../../../src/adapters/brokers/kafka/index.ts'
import { createTopic, withAdmin } from '../../../support/kafka.ts'
import { type ClientName, clientOf, installedClients } from '../../../support/kafka-clients.ts'
import { kafkaScene, upTo } from '../../../support/scenes/kafka.ts'
import { installedServer } from '../../../support/services/installed.ts'
import { KAFKA_LOGIN, type KafkaService, startKafka } from '../../../support/services/kafka.ts'

const clients = installedServer('kafka') === undefined ? [] : installedClients()
const { TOPIC, GROUP } = AclResourceTypes
const { READ, WRITE } = AclOperationTypes

const right = (operation: AclOperationTypes, resourceType: AclResourceTypes, resourceName: string): AclEntry => ({
  operation,
  resourceType,
  resourceName,
  resourcePatternType: ResourcePatternTypes.LITERAL,
  principal: `User:${KAFKA_LOGIN.username}`,
  host: '*',
  permissionType: AclPermissionTypes.ALLOW,
})

describe.skipIf(clients.length === 0)('Kafka with ACLs', () => {
  let server: KafkaService
  beforeAll(async () => {
    const authorizer = 'org.apache.kafka.metadata.authorizer.StandardAuthorizer'
    server = await startKafka({ settings: { 'authorizer.class.name': authorizer, 'super.users': 'User:ANONYMOUS' } })
  }, 600_000)
  afterAll(() => server.stop())

  async function sceneOf(name: ClientName, context: TestContext) {
    const client = clientOf(name, server.saslBrokers, { mechanism: 'plain', ...KAFKA_LOGIN })
    const scene = await kafkaScene(name, context, { brokers: server.brokers, client })
    const acl = [right(WRITE, TOPIC, scene.topic), right(READ, TOPIC, scene.topic), right(READ, GROUP, scene.group)]
    await withAdmin(scene.plain, (admin) => admin.createAcls({ acl }))
    return scene
  }

  test.for(clients)('%s: Write on the topic, and Read on topic and group, carry a message', async (name, context) => {
    const scene = await sceneOf(name, context)
    await scene.add(3)
    await Promise.all([scene.relay(), scene.consumer().start()])
    await scene.hasApplied(3)
    context.expect(await scene.numbers()).toEqual(upTo(3))
  })

  test.for(clients)('%s: a topic whose right is removed parks no message of another', async (name, context) => {
    const scene = await sceneOf(name, context)
    const legacy = await createTopic({}, scene.plain)
    await withAdmin(scene.plain, (admin) => admin.createAcls({ acl: [right(WRITE, TOPIC, legacy)] }))
    const { events } = await scene.relay({ broker: kafka(scene.client, { topic: ({ topic }) => topic }) })
    await scene.add(1, () => ({ topic: legacy }))
    await scene.until('the first is published', () => events.some(({ event }) => event === 'published'))
    await withAdmin(scene.plain, (admin) => admin.deleteAcls({ filters: [right(WRITE, TOPIC, legacy)] }))
    events.length = 0
    // A topic that is new to the producer makes it ask for the metadata of all.
    await scene.add(2, () => ({ topic: scene.topic }))
    await scene.consumer().start()
    await scene.hasApplied(2)
    context.expect(events.filter(({ event }) => event === 'waiting')).toEqual([])
  })
})
