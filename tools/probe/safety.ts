/**
 * Safety: the drill's refusals in the probe's words, and the secrets that its output must not hold.
 *
 * @module
 */

import { shellWord } from '../../src/shared/shell-word.ts'
import {
  DrillRefused,
  hasLiveKey,
  MARKER_TABLE,
  type Permissions,
  refuseDatabase,
  refuseHost,
} from '../drill/safety-checks.ts'
import type { Session } from './database.ts'
import { ProbeRefused } from './refusal.ts'
import { decoded, secretsOf, type Template } from './request.ts'

const DATABASE_FORM = 'postgres://USER:PASSWORD@127.0.0.1:5432/DATABASE'

/** Makes no look-up and no connection. @throws {ProbeRefused} */
export function refuseTargets(template: Template, databaseUrl: string, permissions: Permissions): void {
  if (databaseUrl === '')
    throw new ProbeRefused(
      `The probe counts in the service's database. Add --database ${DATABASE_FORM}, or set DATABASE_URL`,
    )
  const malformed = `The database must be given as --database ${DATABASE_FORM}, with special characters of the password encoded, such as %23 for #. For a Unix socket, write postgres://USER@/DATABASE?host=/var/run/postgresql`
  if (!/^postgres(ql)?(\+\w+)?:\/\/[^/?#]+\/[^/?#@]+(\?[^#]*)?$/.test(databaseUrl)) throw new ProbeRefused(malformed)
  try {
    refuseHost(template.origin, 'The service', permissions)
    refuseHost(databaseUrl, 'The database', permissions)
  } catch (error) {
    throw new ProbeRefused(error instanceof DrillRefused ? error.message : malformed)
  }
  if (hasLiveKey(JSON.stringify(template)))
    throw new ProbeRefused(
      'The request contains a live key of a provider. Use a test key, because the probe repeats requests',
    )
}

/** @throws {ProbeRefused} Nothing marks the database as throw-away. */
export async function refuseValuable(session: Session, databaseUrl: string, permissions: Permissions): Promise<void> {
  const hasMarker = async (): Promise<boolean> =>
    (await session.rows('select to_regclass($1) is not null', [MARKER_TABLE]))[0]?.[0] === true
  try {
    await refuseDatabase(databaseUrl, permissions, hasMarker)
  } catch (error) {
    if (!(error instanceof DrillRefused)) throw error
    const name = shellWord(decoded(new URL(databaseUrl).pathname.slice(1)))
    throw new ProbeRefused(
      `The probe makes real effects, locks tables and ends sessions, and nothing marks database ${name} as a test database. If it may be hurt, add --throw-away ${name}`,
    )
  }
}

/** Returns a function that replaces the secrets of the command line in a text of the service. */
export function hider(template: Template, databaseUrl: string): (text: string) => string {
  const { password, searchParams } = new URL(databaseUrl)
  const secrets = [...secretsOf(template), password, decoded(password), searchParams.get('password') ?? '']
    .flatMap((secret) => [secret, JSON.stringify(secret).slice(1, -1), encodeURIComponent(secret.toWellFormed())])
    .filter((secret) => secret.length > 2)
    .sort((a, b) => b.length - a.length)
  return (text) =>
    secrets
      .reduce((rest, secret) => rest.replaceAll(secret, '***'), text)
      .replaceAll(/(?<=:\/\/)[^\s/]{1,200}@/g, '***@')
}
