/**
 * The books balance: a shop meets bad answers, crashes, cancels, late signals, pauses, replacements and a deploy. In the end each
 * payment in the provider's record is booked, refunded or was listed. Nothing harmless was listed, and the product's advice has
 * emptied the list.
 *
 * To add a feature, name it in ../support/books/order.ts as a shape or a twist, use it in shop.ts or customers.ts, and state its
 * fault in judge.ts. New advice goes into operator.ts. A failure prints the story of each order that went wrong.
 */
import { describe, expect, test } from 'vitest'
import { Market } from '../support/books/market.ts'
import type { Order } from '../support/books/order.ts'
import { type EmptyPlace, inMemory, onMongo, onPglite, onPostgres } from '../support/books/places.ts'
import { Season } from '../support/books/season.ts'
import type { Plan } from '../support/books/world.ts'
import { codeOf, PREVIOUS } from '../support/released-code.ts'
import { SEED } from '../support/seeded-random.ts'
import { sized } from '../support/sized.ts'
import { meaningless, misleading } from '../support/step-names.ts'

/** The seasons in memory go on until each of these has happened. */
const EVENTS = [
  'crash',
  'cancel during a call',
  'replaced',
  'edition 3',
  'webhook',
  'raw proof',
  'erasure',
  'card_declined',
  'account_invalid',
  'balance_insufficient',
  'resolve',
  'redrive',
  'run again',
  'given up',
  'finish',
  'account',
  'listed as partial',
  'bulk account',
  ...sized([], [], ['bulk redrive']),
  'bulk cancel',
  'closed',
  'stale act',
  'signal delivered',
  'signal early',
  'timed out',
  'woke',
  'resume',
  'pause runs out',
  ...sized(
    [],
    ['signal timedOut', 'signal ended', 'signal other', 'signal repeated', 'signal rolled back', 'pause during a call'],
  ),
]
const SHORT_EVENTS = [
  'crash',
  'cancel during a call',
  'replaced',
  'erasure',
  'declined in a 200',
  'balance_insufficient',
  'undo of seat',
  ...sized([], [], ['undo of book']),
  'job refund-charge',
  'job refund-voucher',
  'job refund-transfer',
  'complaint',
  'deliver repeated',
  'deliver rolled back',
  'deliver after the time-out',
  'deliver after a cancel',
  'reminded',
  'undo of a child',
  'continued by the former handler',
]
const MARKET_EVENTS = [
  'crash',
  'cancel',
  'caught',
  'only looked',
  'in refused',
  'out refused',
  'refund refused',
  'reversal refused',
  'charge listed',
  'transfer listed',
]
const EXTRA_SEASONS_MAX = 20

// Only the release run loads the driver.
const mongo = sized(false, false, true) ? await import('../support/mongodb.ts') : undefined

async function play(empty: EmptyPlace, number: number, more: Partial<Plan> = {}): Promise<readonly Order[]> {
  const plan: Plan = {
    seed: SEED * 10_000 + number,
    orders: sized(19, 38, 60),
    isEncrypted: number % 2 === 1,
    parksRefused: number % 3 === 2,
    actsInBulk: [1, 3].includes(number % 5),
    without: [
      // An outage doubles the number of rounds.
      ...(number % 5 === 0 ? [] : (['outage'] as const)),
      // A paused kind misses a third of the storm, so few of its jobs are parked.
      ...(number % 7 === 1 ? (['pause'] as const) : []),
    ],
    ...more,
  }
  const orders = await new Season(await empty(), plan).play()
  const wrong = orders.filter(({ faults }) => faults.size > 0)
  if (wrong.length > 0) expect.fail([`season ${number} (SEED=${SEED})`, ...wrong.map(told)].join('\n'))
  return orders
}

async function balances(empty: EmptyPlace, first: number, count: number, more: Partial<Plan> = {}): Promise<void> {
  for (let number = first; number < first + count; number++) await play(empty, number, more)
}

function told({ faults, ref, shape, delivery, twists, story }: Order): string {
  return `${[...faults].join('; ')}: ${ref} (${[shape, delivery, ...twists].join(', ')})\n    ${story.join(', ')}`
}

describe(`the books balance, or a person is told (SEED=${SEED})`, { timeout: 1_200_000 }, () => {
  test('in memory', async () => {
    let missed = EVENTS
    for (let number = 0; number < sized(2, 2, 30) + (missed.length > 0 ? EXTRA_SEASONS_MAX : 0); number++) {
      const orders = await play(inMemory, number, { orders: 60 })
      missed = missed.filter((event) => !orders.some((order) => order.saw(event)))
    }
    expect(missed, 'events that no order has met').toEqual([])
  })

  test('on PostgreSQL', async () => {
    await balances(await onPostgres(), 1_003, sized(1, 1, 10))
  })

  if (sized(false, true)) {
    test('on a guarded pool', async () => {
      await balances(await onPostgres({ isGuarded: true }), 2_001, sized(0, 1, 5))
    })

    test('on a small guarded pool whose transactions are serializable', async () => {
      await balances(await onPostgres({ isGuarded: true, isTight: true }), 2_501, sized(0, 1, 4))
    })
  }

  if (sized(false, false, true)) {
    test('on PGlite', async () => {
      await balances(await onPglite(), 3_001, 2)
    })

    test.skipIf(mongo?.sharedMongo === undefined)('on MongoDB', async () => {
      await balances(await onMongo(mongo?.sharedMongo), 4_003, 3)
    })

    test('on PostgreSQL, beside a worker of the last release', async () => {
      const { upgradedDatabase } = await import('../support/upgraded-database.ts')
      await balances(await onPostgres({ open: upgradedDatabase }), 5_000, 6, { beside: await codeOf(PREVIOUS) })
    })
  }
})

describe(`they also balance with add, undo, declined, whenUnused, loops and children (SEED=${SEED})`, {
  timeout: 1_200_000,
}, () => {
  const short = { isShort: true, orders: sized(16, 16, 48) }

  test('in memory', async () => {
    let missed = SHORT_EVENTS
    for (let number = 0; number < sized(1, 1, 12) + (missed.length > 0 ? EXTRA_SEASONS_MAX : 0); number++) {
      const orders = await play(inMemory, 6_002 + number, { ...short, orders: 64 })
      missed = missed.filter((event) => !orders.some((order) => order.isShort && order.saw(event)))
    }
    expect(missed, 'events that no order has met').toEqual([])
  })

  test('on PostgreSQL', async () => {
    await balances(await onPostgres(), 7_001, sized(1, 1, 4), short)
  })

  if (sized(false, true)) {
    test('on a small guarded pool whose transactions are serializable', async () => {
      await balances(await onPostgres({ isGuarded: true, isTight: true }), 7_500, sized(0, 1, 2), short)
    })
  }

  if (sized(false, false, true)) {
    test('on a guarded pool', async () => {
      await balances(await onPostgres({ isGuarded: true }), 7_701, 2, short)
    })

    test('on PGlite', async () => {
      await balances(await onPglite(), 8_001, 1, short)
    })

    test.skipIf(mongo?.sharedMongo === undefined)('on MongoDB', async () => {
      await balances(await onMongo(mongo?.sharedMongo), 9_001, 2, short)
    })
  }
})

describe(`a marketplace's money is kept, paid out, refunded or listed (SEED=${SEED})`, { timeout: 1_200_000 }, () => {
  async function trade(empty: EmptyPlace, number: number, count: number, nameOf = meaningless) {
    const plan = { seed: SEED * 10_000 + number, orders: count, isEncrypted: number % 2 === 1, nameOf }
    const orders = await new Market(await empty(), plan).play()
    expect(orders.filter(({ faults }) => faults.size > 0).map(told), `season ${number}`).toEqual([])
    return orders
  }

  test('in memory', async () => {
    let missed = MARKET_EVENTS
    for (let number = 0; number < sized(2, 2, 40) + (missed.length > 0 ? EXTRA_SEASONS_MAX : 0); number++) {
      const orders = await trade(inMemory, number, 60)
      missed = missed.filter((event) => !orders.some((order) => order.saw(event)))
    }
    expect(missed, 'events that no order has met').toEqual([])
  })

  test('on PostgreSQL', async () => {
    await trade(await onPostgres(), 101, sized(16, 40, 120))
  })

  test('renaming every step changes no result', async () => {
    const endsWith = async (nameOf: typeof meaningless) =>
      (await trade(inMemory, 200, 40, nameOf)).map(({ outcome }) => outcome)
    const ends = await endsWith(String)
    expect([await endsWith(meaningless), await endsWith(misleading)]).toEqual([ends, ends])
  })
})
