/** Runs the commands of the Kafka page with Kafka's own tools. */
import { execFile } from 'node:child_process'
import { readFileSync } from 'node:fs'
import { promisify } from 'node:util'
import { kafkaJava } from './services/kafka.ts'

/** The classes that Kafka's scripts start. */
const TOOLS = {
  'kafka-acls.sh': 'org.apache.kafka.tools.AclCommand',
  'kafka-consumer-groups.sh': 'org.apache.kafka.tools.consumer.group.ConsumerGroupCommand',
}

export function pageCommands(script: keyof typeof TOOLS): string[] {
  const lines = readFileSync('docs/events/kafka.md', 'utf8').split('\n')
  return lines.map((line) => line.trim()).filter((line) => line.startsWith(`${script} `))
}

/** Puts in the test's broker, topic and group, and returns the output. */
export async function runCommand(
  command: string,
  brokers: readonly string[],
  { topic, group }: { readonly topic: string; readonly group: string },
): Promise<string> {
  const own: Record<string, string> = { ...TOOLS, 'HOST:9092': brokers.join(), orders: topic, billing: group }
  const words = command.split(' ').map((word) => own[word] ?? word)
  const { stdout, stderr } = await promisify(execFile)('java', [...kafkaJava(), ...words], { timeout: 120_000 })
  return stdout + stderr
}
