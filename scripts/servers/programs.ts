/** The programs that tests start and Debian lacks, in fixed versions. `npm run test:servers` installs them. */
import { existsSync, readFileSync } from 'node:fs'
import { join } from 'node:path'
import { CACHE, fromConda, fromMaven, type Installed } from '../versions/install.ts'
import { installConfluent } from './confluent.ts'

export const KAFKA = '4.4.0'
const LOG4J = ['log4j-slf4j-impl', 'log4j-core'].map((name) => `org.apache.logging.log4j:${name}:2.26.1`)
const ofKafka = (...names: readonly string[]) => names.map((name) => `org.apache.kafka:${name}:${KAFKA}`)

interface Program {
  install(): Promise<Installed>
  /** Only `npm run check:release` needs it. */
  readonly isForRelease?: true
}

export const PROGRAMS: Readonly<Record<string, Program>> = {
  kafka: { install: () => fromMaven('kafka', [...ofKafka('kafka_2.13', 'kafka-tools'), ...LOG4J]) },
  confluent: { install: installConfluent, isForRelease: true },

  /** Only the plug-in: Kafka Connect is among the jars of `kafka`. */
  debezium: {
    install: () => fromMaven('debezium', ['io.debezium:debezium-connector-postgres:3.8.0.Final']),
    isForRelease: true,
  },

  mongodb: { install: () => fromConda('mongodb=8.0.23') },
  moto: { install: () => fromConda('moto=5.1.22', 'flask', 'flask-cors') },
}

/** Holds the path of the program's folder. */
export const pointerOf = (name: string): string => join(CACHE, `${name}.path`)

/** Undefined if the program is not installed. */
export function folderOf(name: string): string | undefined {
  return existsSync(pointerOf(name)) ? readFileSync(pointerOf(name), 'utf8') : undefined
}
