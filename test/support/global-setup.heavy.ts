import type { TestProject } from 'vitest/node'
import { obtainRabbit } from '../../tools/services/rabbitmq.ts'
import { selectedTexts } from './selected-files.ts'
import { installed } from './services/installed.ts'
import { postgres15 } from './services/postgres-15.ts'
import { chosenRabbit, startChosenRabbit } from './services/versions.ts'

/** Starts the RabbitMQ that heavy test files share, when a selected file needs it: a node costs seconds of CPU. */
export default async function setup(project: TestProject): Promise<(() => Promise<void>) | undefined> {
  installed('postgresql-15', postgres15 !== undefined)
  project.provide('amqpUrl', null)
  if (!(await selectedTexts(project)).some((text) => /amqp|rabbit/i.test(text))) return undefined
  const rabbit = await (chosenRabbit === undefined ? obtainRabbit() : startChosenRabbit())
  if (!installed('rabbitmq-server', 'url' in rabbit) || !('url' in rabbit)) return undefined
  project.provide('amqpUrl', rabbit.url)
  return () => rabbit.stop()
}
