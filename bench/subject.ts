/**
 * Subject: the package as users get it, from dist/. `npm run bench` builds it first.
 *
 * Measured code is loaded from the build, and only its types come from the sources.
 *
 * @module
 */

import { existsSync, readFileSync } from 'node:fs'
import type * as Kafkas from '../src/adapters/brokers/kafka/index.ts'
import type * as Brokers from '../src/adapters/brokers/rabbitmq/index.ts'
import type * as Otel from '../src/adapters/otel/index.ts'
import type * as Prometheus from '../src/adapters/prometheus/index.ts'
import type * as Stores from '../src/adapters/stores/postgres/index.ts'
import type * as OnPostgresJs from '../src/adapters/stores/postgres-js/index.ts'
import type * as Core from '../src/index.ts'
import type * as Consoles from '../tools/console/index.ts'

/** The folder of the built package. */
export const DIST: URL = new URL('../dist/', import.meta.url)

if (!existsSync(new URL('index.js', DIST))) throw new Error('dist/ is not there: run npm run build first')

const load = async (file: string): Promise<unknown> => await import(new URL(file, DIST).href)

/** `effectively-once` */
export const core: typeof Core = (await load('index.js')) as typeof Core
/** `effectively-once/postgres` */
export const stores: typeof Stores = (await load('stores/postgres/index.js')) as typeof Stores
/** `effectively-once/postgres-js` */
export const onPostgresJs: typeof OnPostgresJs = (await load('stores/postgres-js/index.js')) as typeof OnPostgresJs
/** `effectively-once/rabbitmq` */
export const brokers: typeof Brokers = (await load('brokers/rabbitmq/index.js')) as typeof Brokers
/** `effectively-once/kafka` */
export const kafkas: typeof Kafkas = (await load('brokers/kafka/index.js')) as typeof Kafkas
/** `effectively-once/otel` */
export const otel: typeof Otel = (await load('otel/index.js')) as typeof Otel
/** `effectively-once/prometheus` */
export const prom: typeof Prometheus = (await load('prometheus/index.js')) as typeof Prometheus
/** `effectively-once/console` */
export const consoles: typeof Consoles = (await load('console/index.js')) as typeof Consoles

/** The version of a package of the repository, or of ./peers. Not every package exports its own package.json. */
export function versionOf(name: string, folder: '..' | 'peers' = '..'): string {
  const text = readFileSync(new URL(`${folder}/node_modules/${name}/package.json`, import.meta.url), 'utf8')
  return (JSON.parse(text) as { version: string }).version
}
