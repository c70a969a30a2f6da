import type { TestProject } from 'vitest/node'
import { selectedTexts } from './selected-files.ts'
import { installedServer } from './services/installed.ts'
import { type KafkaAddresses, runningKafka, startKafka } from './services/kafka.ts'

declare module 'vitest' {
  interface ProvidedContext {
    /** This run's Kafka; missing if it is not installed or no selected file needs it. */
    kafka?: KafkaAddresses
  }
}

/** Starts the Kafka that test files share, if a selected file names `sharedKafka`: a node costs seconds of CPU. */
export default async function setup(project: TestProject): Promise<(() => Promise<void>) | undefined> {
  if (!(await selectedTexts(project)).some((text) => text.includes('sharedKafka'))) return undefined
  const running = runningKafka()
  if (running !== undefined) project.provide('kafka', running)
  if (running !== undefined || installedServer('kafka') === undefined) return undefined
  const { brokers, saslBrokers, stop } = await startKafka()
  project.provide('kafka', { brokers, saslBrokers })
  return stop
}
