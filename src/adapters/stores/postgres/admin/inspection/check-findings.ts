/**
 * Check findings: judges the answers to ./checks.sql, and has their sentences.
 *
 * @module
 */

import type { Finding } from '../../../../../contracts/store/admin/doctor-checks.ts'

export type Row = Readonly<Record<string, unknown>>

const ADOPT =
  'If this database replaces its original with every commit, run `effectively-once adopt`; for a copy, run `reset-copy`. For an older backup, follow docs/operate/restore.md.'
const RUN_AGAIN = 'Retries then run again, although their events were published and their calls were made.'

export const FOUND: Readonly<
  Record<'sequenceBehind' | 'otherCluster' | 'pooler' | 'statementPooler' | 'embedded', Finding>
> = {
  sequenceBehind: {
    code: 'sequence-behind',
    level: 'warning',
    fact: 'A sequence is behind its table, as after a move by logical replication.',
    consequence: 'Until a starting process lifts it, writes can fail, and new messages can overtake earlier ones.',
    cure: ADOPT,
  },
  otherCluster: {
    code: 'other-cluster',
    level: 'error',
    fact: 'This database is a copy of another one, from a dump or by logical replication.',
    consequence: 'Workers, schedules, relays, listeners and consumers wait.',
    cure: ADOPT,
  },
  pooler: {
    code: 'pooler',
    level: 'warning',
    fact: 'A pooler is in between. Its mode cannot be seen from here.',
    consequence: 'The guarantees hold. In transaction mode relays get no notifications, so events can be seconds late.',
    cure: 'If that matters, run the relay in the process that writes, lower its pollMs, or connect it directly.',
  },
  statementPooler: {
    code: 'statement-pooler',
    level: 'error',
    fact: 'A pooler in statement mode is in between.',
    consequence: 'It refuses every transaction.',
    cure: 'Set its pool_mode to transaction or session.',
  },
  embedded: {
    code: 'embedded',
    level: 'warning',
    fact: 'The embedded database does not wait for the disk.',
    consequence: 'A power failure can lose confirmed commits, or damage the folder.',
    cure: 'Use a PostgreSQL server in production.',
  },
}

export function indexesOf(lacking: readonly { readonly name: string }[]): Finding[] {
  if (lacking.length === 0) return []
  const fact = `These indexes are missing or invalid: ${lacking.map(({ name }) => name).join(', ')}.`
  const consequence = 'Searches and comparisons of operators read whole tables.'
  const cure = 'Run `effectively-once migrate` as the owner of the tables.'
  return [{ code: 'index-missing', level: 'warning', fact, consequence, cure }]
}

/** By `pg_settings.source`. A setting of the role in its database overrides every source but these. */
const SET_BY_APPLICATION: Readonly<Record<string, string>> = {
  client: 'Remove it from the options of the connection string or the pool, and from the variable PGOPTIONS.',
  session: 'Remove the SET that the application or its pooler sends on each connection.',
}

/** See "Write Ahead Log" and "Non-Durable Settings" in PostgreSQL's manual. */
export function settingsOf(server: Row): Finding[] {
  const found: Finding[] = []
  const turnOn = (name: string, unless: string) =>
    `Set ${name} = on in the server's configuration, and reload it. If ${unless}, add --accept ${name.replaceAll('_', '-')}.`
  if (server['fsync'] === 'off') {
    found.push({
      code: 'fsync',
      level: 'error',
      fact: 'fsync is off.',
      consequence: `A crash of the machine can lose confirmed commits and corrupt the database. ${RUN_AGAIN}`,
      cure: turnOn('fsync', 'your provider stores commits in another way, as Neon does'),
    })
  }
  if (server['full_page_writes'] === 'off') {
    found.push({
      code: 'full-page-writes',
      level: 'error',
      fact: 'full_page_writes is off.',
      consequence:
        'A crash of the machine can leave half-written pages, which silently corrupt records and their unique index.',
      cure: turnOn('full_page_writes', 'the storage never writes a part of a page, as with ZFS'),
    })
  }
  if (server['synchronous_commit'] === 'off') {
    found.push({
      code: 'synchronous-commit',
      level: 'error',
      fact: `synchronous_commit is off (source: ${String(server['synchronous_commit_source'])}).`,
      consequence:
        'A crash of the server loses the last confirmed commits. Callers then hold outcomes that do not exist, and calls can be repeated.',
      cure:
        SET_BY_APPLICATION[String(server['synchronous_commit_source'])] ??
        `Run this, then reconnect the application: ALTER ROLE ${String(server['login'])} IN DATABASE ${String(server['database'])} SET synchronous_commit = on;`,
    })
  } else if (
    server['has_standby'] === true &&
    (server['standby_names'] === '' || server['synchronous_commit'] === 'local')
  ) {
    found.push({
      code: 'asynchronous-standby',
      level: 'warning',
      fact: 'The server has a standby, and commits do not wait for it.',
      consequence: `A fail-over to it can lose confirmed commits. ${RUN_AGAIN}`,
      cure: 'If you fail over to it, name it in synchronous_standby_names, and set synchronous_commit = on.',
    })
  }
  return found
}

export function unloggedOf(rows: readonly Row[]): Finding[] {
  return [true, false].flatMap((isOurs): Finding[] => {
    const names = rows.filter((row) => row['is_ours'] === isOurs).map((row) => String(row['name']))
    if (names.length === 0) return []
    const consequence = isOurs
      ? 'A crash or a fail-over empties them: keys and messages are forgotten, and their work is repeated or lost.'
      : 'A crash or a fail-over empties them. If guarded work writes there, its record stays, and a retry does not write again.'
    return [
      {
        code: isOurs ? 'unlogged' : 'unlogged-own',
        level: isOurs ? 'error' : 'warning',
        fact: `These tables of ${isOurs ? 'effectively-once' : 'the application'} are unlogged: ${names.join(', ')}.`,
        consequence,
        cure: `For each one${isOurs ? '' : ' that matters'}, run: ALTER TABLE ${names[0]} SET LOGGED;`,
      },
    ]
  })
}

/** The rights that the application needs on a table, if not all four. The ledger is optional, and has its own rules. */
const NEEDED: Readonly<Record<string, readonly string[]>> = {
  migration: ['select'],
  secret: ['select'],
  audit: ['insert'],
  route: ['select', 'insert'],
  ledger_entry: [],
  ledger_movement: [],
}

export function rightsOf(rows: readonly Row[], schema: string, role: string): Finding[] {
  const all = rows.map((row) => ({ name: String(row['name']), right: String(row['privilege']) }))
  const lacking = all.filter(({ name, right }) => right !== 'owner' && (NEEDED[name]?.includes(right) ?? true))
  const found = [true, false].flatMap((stops): Finding[] => {
    const these = lacking.filter(({ name }) => (name !== 'process' && name !== 'repeat') === stops)
    if (these.length === 0) return []
    const grants = [...new Set(these.map(({ right }) => right))].map((right) => {
      const names = these.filter((one) => one.right === right).map(({ name }) => `${schema}.${name}`)
      const special = { usage: `SCHEMA ${schema}`, execute: `ALL FUNCTIONS IN SCHEMA ${schema}` }[right]
      return `GRANT ${right.toUpperCase()} ON ${special ?? names.join(', ')} TO ${role};`
    })
    const objects = [...new Set(these.map(({ name }) => name || `the schema ${schema}`))].join(', ')
    return [
      {
        code: stops ? 'rights' : 'process-rights',
        level: stops ? 'error' : 'warning',
        fact: `The role ${role} lacks rights on ${objects}.`,
        consequence: stops
          ? 'The parts that need them fail with SCHEMA_MISSING.'
          : 'list may miss its processes, and show its repeats.',
        cure: `Run as the owner of the tables: ${grants.join(' ')}`,
      },
    ]
  })
  if (all.some(({ right }) => right === 'owner')) {
    found.push({
      code: 'owner',
      level: 'warning',
      fact: `The role ${role} owns the tables, or is a superuser.`,
      consequence: 'It can change the audit and the ledger. The rights of other roles were not checked.',
      cure: 'Give the application a role of its own (docs/databases/postgres.md), and run doctor with that role.',
    })
  }
  return found
}
