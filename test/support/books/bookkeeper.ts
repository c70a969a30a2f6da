/** The bookkeeper compares whole and cut statements, always with too wide a period, and follows the advice on calls in doubt. */
import { type Difference, found, type LiveAdmin, notApplied, type StatementRow } from '../../../src/index.ts'
import { type Applied, keep, resultOf } from './provider.ts'
import { ACT, ROUND_MS, SETTLE_MS, type World } from './world.ts'

const DAY_MS = 86_400_000
const PLANTED = 'charged by hand'

export async function compareStatements(world: World, admin: LiveAdmin): Promise<void> {
  const charges = world.provider.record.filter(isCompared)
  const options = { effect: ['charge', 'instalment'], fromMs: Date.now() - DAY_MS, toMs: Date.now() + DAY_MS }
  const cut = charges.filter(({ round }) => (world.round % 2 === 0 ? round < world.round : round > 0))
  for (const listed of [cut, charges]) {
    const last = listed.at(-1)
    if (last === undefined) continue
    const rows = [...listed, { ...last, id: PLANTED }].map((charge) => rowOf(world, charge))
    // An earlier row lets the whole statement decide the calls of the first round.
    if (listed === charges) rows.unshift({ id: 'payout', amount: '-1', atMs: options.fromMs })
    const { differences } = await admin.compare(rows, options)
    if (!differences.some(({ row }) => row?.id === PLANTED)) last.order.faults.add('compare misses a second charge')
    for (const difference of differences) if (difference.row?.id !== PLANTED) await follow(world, admin, difference)
  }
}

/** `compare` has to find both rounds of a loop under its one name. */
const isCompared = ({ name, order }: Applied) =>
  name === 'charge' || (name === 'voucher' && order.shape === 'instalments')

/** The database's clock moves by making its records older. */
function rowOf(world: World, { id, key, order, round, atMs }: Applied): StatementRow {
  const ageMs = (world.round - round) * ROUND_MS + SETTLE_MS
  return { id, providerKey: key, reference: order.ref, amount: '42.00', currency: 'EUR', atMs: atMs - ageMs }
}

async function follow(world: World, admin: LiveAdmin, { kind, call, row, proof }: Difference): Promise<void> {
  const order = world.orderOf(call?.reference ?? row?.reference)
  const charges = world.provider.record.filter((one) => one.order === order && isCompared(one))
  const isTrue = {
    missing: !charges.some(({ id }) => id === call?.providerId),
    unknown: false,
    amount: false,
    twice: charges.length > 1,
    'failed-but-charged': order.saw('closed', 'wrong proof'),
    'in-doubt': charges.some(({ key }) => key === call?.providerKey) === (proof === 'found'),
  }[kind]
  if (!isTrue) order.faults.add(`compare is wrong: ${kind} ${proof ?? ''}`)
  if (kind !== 'in-doubt' || call === null || !order.pick('is left to the bookkeeper', [true, false])) return
  const given = row?.id === undefined ? notApplied() : found(keep(resultOf({ id: row.id })))
  const answer = await admin.resolve({ id: call.id, effect: call.effect }, given, { ...ACT, checkEvidence: true })
  order.note('advice of compare', `${proof}: ${answer}`)
}
