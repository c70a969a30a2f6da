/** Rates of scopes, the limits of single tenants, and slow rates. The cases hold on every store with jobs. */
import { expect, onTestFinished, test } from 'vitest'
import { identify } from '../../../../src/domain/operation/identity.ts'
import { rejected } from '../../../../src/index.ts'
import { passTime } from '../../../../tools/testing/index.ts'
import { ACT, DOWN } from '../cancel/cancel.cases.ts'
import { workOn } from '../family/family.cases.ts'
import { sendingKey } from '../sending-key.ts'
import { addBacklog, type Mail, type Mailer, mailerOf, type Op, type StoreShop } from './mailer.ts'

const DAY = { days: 1, minutes: 1 }

function tenantMailer(shop: StoreShop, perScope: object | number, more: object = {}): Mailer {
  return mailerOf(shop, { scope: ({ tenant }: Mail) => tenant, limit: { perScope }, ...more })
}

const add = (mails: Mailer, tenant: string, count: number) => addBacklog(mails, { tenant, text: tenant }, count)

async function heldOf(shop: StoreShop, mails: Mailer) {
  return (await shop.store.jobs.controls.held(1_000)).filter(({ kind }) => kind === mails.name)
}

export function tenantCases(open: () => StoreShop): void {
  test('each tenant has its own rate, and a job with a head start gets the next turn', async () => {
    const shop = open()
    const mails = tenantMailer(shop, { perDay: 1 })
    await add(mails, 'acme', 60)
    await add(mails, 'bolt', 2)
    await Promise.all([workOn(shop, mails), workOn(shop, mails)])
    await passTime(shop.once, { hours: 23 })
    await mails.add({ id: 'urgent', tenant: 'acme' }, { headStartMs: { days: 7 } })
    await add(mails, 'crux', 1)
    await workOn(shop, mails)
    expect(shop.done.splice(0).sort()).toEqual(['acme', 'bolt', 'crux'])
    await passTime(shop.once, { hours: 2 })
    await workOn(shop, mails)
    expect(shop.done.sort()).toEqual(['bolt', 'urgent'])
  })

  test('a drain waits for the turns of a fast rate', async () => {
    const shop = open()
    const mails = tenantMailer(shop, { perSecond: 10 })
    await add(mails, 'acme', 3)
    await workOn(shop, mails)
    expect(shop.done).toHaveLength(3)
  })

  test('a retry, the end of a wait and a compensation need no further turn', async () => {
    const shop = open()
    let failures = 1
    const handler = async (op: Op, { id }: Mail) => {
      op.onRejected('release', () => shop.apply(`released ${id}`))
      if (id === 'cancelled') await op.transaction('begin', () => null)
      if (failures-- > 0) throw DOWN
      await op.sleep('rest', { minutes: 1 })
      return rejected({ code: 'NO' })
    }
    const backoff = { minMs: 60_000, maxMs: 60_000 }
    const mails = tenantMailer(shop, { perDay: 1 }, { handler, backoff, whenCancelled: 'compensate' })
    await mails.add({ id: 'first', tenant: 'acme' }, { headStartMs: 1_000 })
    await add(mails, 'acme', 60)
    await mails.add({ id: 'cancelled', tenant: 'acme' })
    for (let rounds = 0; rounds < 3; rounds++) {
      await workOn(shop, mails)
      await passTime(shop.once, { minutes: 2 })
    }
    await mails.cancel({ tenant: 'acme', key: 'cancelled' })
    await workOn(shop, mails)
    expect(shop.done).toEqual(['released first', 'released cancelled'])
  })

  test.for<[string, object | undefined]>([
    ['with perScope', { perScope: 4 }],
    ['without a limit', undefined],
  ])('jobs that a kind %s has begun need no turn of a later rate, also behind a backlog', async ([, limit]) => {
    const shop = open()
    const handler = async (op: Op, { id }: Mail) => {
      await op.sleep('rest', { minutes: 1 })
      shop.apply(id)
    }
    const before = tenantMailer(shop, 4, { handler, limit })
    for (const id of ['a', 'b', 'c']) await before.add({ id, tenant: 'acme' }, { headStartMs: id === 'c' ? 1 : 0 })
    await workOn(shop, before)
    const mails = tenantMailer(shop, 4, { handler })
    await add(mails, 'acme', 60)
    await mails.setLimit('acme', { perDay: 1 })
    await passTime(shop.once, { minutes: 2 })
    await workOn(shop, mails)
    expect(shop.done.sort()).toEqual(['a', 'b', 'c'])
  })

  test('a job that stands in line for its next attempt when a rate is set needs no turn', async () => {
    const shop = open()
    const handler = (op: Op, { id }: Mail) => op.sleep('rest', { minutes: 1 }).then(() => shop.apply(id))
    const mails = tenantMailer(shop, 1, { handler })
    await add(mails, 'acme', 3)
    await workOn(shop, mails)
    await passTime(shop.once, { minutes: 2 })
    const limit = { name: mails.name, everyMs: 0, concurrency: undefined, perScope: 1, versions: [1] }
    await shop.store.jobs.claimDue([{ kind: mails.name, version: 1, leaseMs: 600_000, claimsMax: 10, limit }], 0)
    await mails.setLimit('acme', { perDay: 1 })
    await workOn(shop, mails)
    expect(shop.done).toHaveLength(3)
  })

  test('calls that kind.run has left in doubt are repeated without a turn', async () => {
    const shop = open()
    let isDown = true
    const handler = (op: Op, { id }: Mail) =>
      op.effect('charge', {
        request: { id },
        delivery: 'keyed',
        provider: 'stripeV1',
        patienceMs: 0,
        call: sendingKey(() => (isDown ? Promise.reject(DOWN) : shop.apply(id))),
      })
    const mails = mailerOf(shop, { handler, limit: { perScope: { perDay: 1 } } })
    for (const id of ['a', 'b', 'c']) await expect(mails.run(mails.job({ id }))).rejects.toThrow()
    isDown = false
    await passTime(shop.once, { minutes: 10 })
    await workOn(shop, mails)
    expect(shop.done.sort()).toEqual(['a', 'b', 'c'])
  })

  test('without a rate, a job that has begun keeps its place in the line', async () => {
    const shop = open()
    const handler = async (op: Op, { id, text }: Mail) => {
      if (id === 'begun') await op.sleep('rest', { minutes: 1 })
      shop.apply(text ?? id)
    }
    const mails = mailerOf(shop, { handler, limit: { perScope: 1 } })
    await mails.add({ id: 'begun' })
    await workOn(shop, mails)
    await addBacklog(mails, {}, 2)
    await passTime(shop.once, { minutes: 2 })
    await mails.add({ id: 'young' })
    await workOn(shop, mails)
    expect(shop.done).toEqual(['old', 'old', 'begun', 'young'])
  })

  test('a new rate holds for the jobs that wait, and commits or rolls back with its transaction', async () => {
    const shop = open()
    const mails = tenantMailer(shop, { perDay: 1 })
    const ranAfter = async (hours: number) => {
      await passTime(shop.once, { hours, minutes: 1 })
      await workOn(shop, mails)
      return shop.done.splice(0).sort()
    }
    for (const tenant of ['acme', 'bolt']) await add(mails, tenant, 5)
    expect(await ranAfter(0)).toEqual(['acme', 'bolt'])
    const upgrade = () => mails.setLimit('acme', { perHour: 1 })
    await expect(shop.once.transaction(shop.job, () => upgrade().then(() => Promise.reject(DOWN)))).rejects.toBe(DOWN)
    expect(await ranAfter(1)).toEqual([])
    await shop.once.transaction(shop.job, upgrade)
    expect([await ranAfter(0), await ranAfter(1)]).toEqual([['acme'], ['acme']])
    await mails.setLimit('acme', null)
    expect(await ranAfter(1)).toEqual([])
  })

  test('a tenant gets more or fewer places than the others, or a rate that they lack', async () => {
    const shop = open()
    const mails = tenantMailer(shop, 2)
    await mails.setLimit('acme', { concurrency: 3 })
    await mails.setLimit('bolt', { concurrency: 1 })
    await mails.setLimit('crux', { perDay: 1 })
    for (const tenant of ['acme', 'bolt', 'crux', 'dart']) await add(mails, tenant, 4)
    const limit = { name: mails.name, everyMs: 0, concurrency: undefined, perScope: 2, versions: [1] }
    const claim = async () => {
      const kinds = [{ kind: mails.name, version: 1, leaseMs: 600_000, claimsMax: 10, limit }]
      return (await shop.store.jobs.claimDue(kinds, 20)).claimed.map(({ scope }) => scope.charAt(2))
    }
    expect([...(await claim()), ...(await claim())].sort().join('')).toBe('aaabcdd')
    const held = (await heldOf(shop, mails)).map(({ scope = '', cause, running }) =>
      [scope.charAt(2), cause, running].join(' '),
    )
    expect(held.sort()).toEqual(['a per-scope 3', 'b per-scope 1', 'c rate ', 'd per-scope 2'])
  })

  test('a job that waits for its rate says so, and is no stuck work', async () => {
    const shop = open()
    const mails = tenantMailer(shop, { perDay: 1 })
    await add(mails, 'acme', 1)
    await workOn(shop, mails)
    const { scope, key } = mails.job({ id: 'next', tenant: 'acme' })
    await mails.add({ id: 'next', tenant: 'acme' })
    await passTime(shop.once, { hours: 5 })
    const { standstills, held, unread } = await shop.once.admin.standstills()
    expect([...unread, ...standstills.filter(({ name }) => name === mails.name)]).toEqual([])
    expect(held?.filter(({ kind }) => kind === mails.name)).toMatchObject([{ cause: 'rate', everyMs: 86_400_060 }])
    expect(JSON.stringify(await shop.once.admin.timeline({ id: identify(scope, key).id }))).toContain(
      'the rate of its scope allows one job every',
    )
  })

  test.for<[string, object]>([
    ['kind', { perDay: 1 }],
    ['scope', { perScope: { perDay: 1 } }],
  ])('passTime lets a running worker take each turn of the rate of a %s', async ([, limit]) => {
    const shop = open()
    const mails = mailerOf(shop, { limit })
    await addBacklog(mails, {}, 5)
    const worker = shop.once.worker({ kinds: [mails] })
    await worker.start()
    onTestFinished(() => worker.stop())
    await passTime(shop.once, { days: 2, hours: 1 })
    expect(shop.done).toHaveLength(3)
  })

  test('a deploy with a faster rate does not wait for the turn of the slow one', async () => {
    const shop = open()
    const mails = mailerOf(shop, { limit: { perDay: 1 } })
    await addBacklog(mails, {}, 3)
    await workOn(shop, mails)
    expect(shop.done).toHaveLength(1)
    await workOn(shop, mailerOf(shop, { limit: { perMinute: 6_000 } }))
    expect(shop.done).toHaveLength(3)
  })

  test('an erase that leaves unfinished jobs keeps the limit of their tenant', async () => {
    const shop = open()
    const mails = tenantMailer(shop, { concurrency: 2 })
    const acme = `acme-${shop.name.key}`
    await mails.setLimit(acme, { perDay: 1 })
    await add(mails, acme, 3)
    await workOn(shop, mails)
    expect(await shop.once.admin.erase({ scope: acme }, ACT)).toMatchObject({ complete: false, leftCount: 2 })
    await workOn(shop, mails)
    expect(shop.done).toHaveLength(1)
  })

  test('erase removes the limit and the turn of a tenant, and the purge removes old turns', async () => {
    const shop = open()
    const mails = tenantMailer(shop, { perDay: 1 })
    const [acme, other] = [`acme-${shop.name.key}`, `acme-${shop.name.key}-2`]
    const isStored = (tenant: string) => shop.store.jobs.tenants.erase(`["${tenant}"`, true)
    await mails.setLimit(acme, { concurrency: 2 })
    expect(await shop.once.admin.erase({ scope: acme }, { ...ACT, dryRun: true })).not.toHaveProperty('noMatch')
    expect(await isStored(acme)).toBe(true)
    for (const tenant of [acme, other]) await add(mails, tenant, 1)
    await workOn(shop, mails)
    await shop.once.admin.erase({ scope: acme }, ACT)
    await mails.setLimit(acme.toUpperCase(), { concurrency: 2 })
    const seen = [await isStored(acme)]
    for (let days = 0; days < 2; days++) {
      await passTime(shop.once, DAY)
      await shop.once.admin.purge()
      seen.push(await isStored(other))
    }
    expect([...seen, await isStored(acme.toUpperCase())]).toEqual([false, true, false, true])
  })
}
