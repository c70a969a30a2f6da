/** Packed digests of fields, compared with those of 0.6.0, which have 96 bits each. */
import { randomUUID } from 'node:crypto'
import pg from 'pg'
import { afterAll, expect, test } from 'vitest'
import { postgres } from '../../src/adapters/stores/postgres/index.ts'
import { createOnce, type LiveOnce } from '../../src/index.ts'
import { codeOf } from '../support/released-code.ts'
import { fc } from '../support/seeded-fast-check.ts'
import { databaseForOlderReleases } from '../support/upgraded-database.ts'

const secrets = { current: 'a', keys: { a: Buffer.alloc(32, 1) } }
const OLD = await codeOf('fb2a5c3')
const database = await databaseForOlderReleases()
const pool = new pg.Pool({ connectionString: database.url })
const today = createOnce({ store: postgres(pool), secrets, quiet: true })
const old = OLD.createOnce({ store: OLD.postgres(pool), secrets, quiet: true })
afterAll(async () => {
  await Promise.all([today.close(), old.close()])
  await pool.end()
  await database.drop()
})

type Once = LiveOnce<pg.PoolClient>

/** `new`, `replayed`, or the error with its differences. */
function send(once: Once, key: string, payload: unknown, ignoreMembers: string[] = []): Promise<unknown> {
  return once
    .transaction({ scope: 'shop', key, payload, ignoreMembers }, () => null)
    .then(
      ({ replayed }) => (replayed ? 'replayed' : 'new'),
      ({ code, differences }) => ({ code, differences }),
    )
}

/** From a few members to more than the limits, in depth and in number. */
const { object: payloads } = fc.letrec((tie) => ({
  value: fc.oneof(
    { maxDepth: 9, depthSize: 'large' },
    fc.oneof(fc.nat(3), fc.constantFrom(null, '', '0', '"}'), fc.array(fc.nat(3), { maxLength: 90, size: 'max' })),
    fc.array(tie('value'), { maxLength: 3 }),
    tie('object'),
  ),
  object: fc.dictionary(fc.constantFrom('a', 'b', 'sentAt', 'toJSON', 'größe', 'ann@example.com'), tie('value'), {
    minKeys: 1,
    maxKeys: 4,
    noNullPrototype: true,
  }),
}))

type Place = readonly (string | number)[]

function placesIn(value: unknown, place: Place = []): Place[] {
  if (typeof value !== 'object' || value === null || Object.keys(value).length === 0) return [place]
  const members: [string | number, unknown][] = Array.isArray(value) ? [...value.entries()] : Object.entries(value)
  return members.flatMap(([key, member]) => placesIn(member, [...place, key]))
}

function changedAt(payload: unknown, places: readonly Place[]): unknown {
  const copy: object = structuredClone(payload as object)
  for (const place of places) {
    const parent = place.slice(0, -1).reduce<object>((at, key) => Reflect.get(at, key), copy)
    Reflect.set(parent, place.at(-1) ?? '', 'changed')
  }
  return copy
}

const pathOf = (place: Place) => place.map((key) => `[${JSON.stringify(key)}]`).join('')

test('I4, R64: a retry gets the verdict and the differences of 0.6.0, and a replay only if each change is ignored', async () => {
  const seen = { replayed: 0, refused: 0, overBudget: 0 }
  const changes = fc.array(fc.record({ at: fc.nat(), isIgnored: fc.nat(3).map(Boolean) }), {
    minLength: 1,
    maxLength: 3,
  })
  await fc.assert(
    fc.asyncProperty(payloads, changes, async (payload, drawn) => {
      const all = placesIn(payload)
      const placesOf = (some: typeof drawn) => some.map(({ at }) => all[at % all.length] ?? [])
      const retry = changedAt(payload, placesOf(drawn))
      const ignored = placesOf(drawn.filter(({ isIgnored }) => isIgnored)).map(pathOf)
      const verdictOf = async (first: Once, second: Once, key = randomUUID()) => {
        await send(first, key, payload)
        return await send(second, key, retry, ignored)
      }
      const expected = await verdictOf(old, old)
      expect([await verdictOf(today, today), await verdictOf(old, today)]).toEqual([expected, expected])
      if (expected === 'replayed') expect(ignored).toEqual(expect.arrayContaining(placesOf(drawn).map(pathOf)))
      seen[expected === 'replayed' ? 'replayed' : 'refused'] += 1
      if (all.length > 100) seen.overBudget += 1
    }),
    { numRuns: 200 },
  )
  expect(Math.min(...Object.values(seen))).toBeGreaterThan(20)
})
