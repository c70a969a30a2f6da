/** The private RabbitMQ of `effectively-once/testing`. */
import { access } from 'node:fs/promises'
import amqp from 'amqplib'
import { expect, onTestFinished, test } from 'vitest'
import { canStartNode } from '../../support/rabbitmq.ts'
import { startChosenRabbit } from '../../support/services/versions.ts'

test.skipIf(!canStartNode)('a node stops at the end of its block, and its data is removed', async () => {
  const node = await startChosenRabbit()
  onTestFinished(() => node.stop())
  {
    await using own = node
    await access(own.folder)
  }
  await expect(amqp.connect(node.url)).rejects.toMatchObject({ code: 'ECONNREFUSED' })
  await expect(access(node.folder)).rejects.toMatchObject({ code: 'ENOENT' })
})
