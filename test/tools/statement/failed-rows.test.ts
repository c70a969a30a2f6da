import { expect, test } from 'vitest'
import { exportsAt } from './exports.ts'
import { lines, read } from './files.ts'

const file = (title: string, cell: string, amount = '2.00') =>
  lines(`id,amount,${title}`, 'ch_1,1.00,Settled', `ch_2,${amount},${cell}`)

test.for([
  ['State', 'Failed'],
  ['Result', 'DECLINED'],
  ['Zustand', 'Fehlgeschlagen'],
  ['Note', 'Payment cancelled'],
  ['Outcome', 'Failed: insufficient funds'],
  ['Outcome', 'Declined (51)'],
  ['Outcome', 'Declined by bank'],
  ['Outcome', 'Not paid'],
] as const)('a row whose %s is %s is refused until --where names that column', async ([title, cell]) => {
  await expect(read(file(title, cell))).rejects.toThrow(new RegExp(`^Line 3, column "${title}".* --where`))
  expect((await read(file(title, cell), { where: [[title, 'Settled']] })).rows).toHaveLength(1)
  expect((await read(file(title, cell), { where: [[title, '*']] })).rows).toHaveLength(2)
})

test.for([
  ['State', 'Ohio'],
  ['Description', 'failed delivery fee'],
  ['CVC check', 'fail'],
  ['Reference', 'void'],
  ['State', 'Failed', '-2.00'],
] as const)('a row whose %s is %s passes', async ([title, cell, amount]) => {
  expect((await read(file(title, cell, amount))).rows).toHaveLength(2)
})

test("a known export is refused for a further status of the payment, but not for the shop's own columns", async () => {
  const text = exportsAt(0)["Stripe's itemized"]?.text ?? ''
  const withColumn = (title: string) => text.replaceAll('\n', ',canceled\n').replace('canceled', title)
  expect((await read(withColumn('payment_metadata[subscription_status]'))).rows).toHaveLength(1)
  await expect(read(withColumn('payment_status'))).rejects.toThrow('--where')
})
