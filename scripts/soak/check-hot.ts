/** Compares the hot document with the rows whose transactions took a number from it. Pure. */

export interface HotFacts {
  /** The last number that the document gave out; they count from 1. */
  readonly sold: number
  /** The numbers in orders, bookings and notes. The other checks prove that each of these rows is there once. */
  readonly sales: readonly number[]
}

export function checkHot({ sold, sales }: HotFacts): readonly string[] {
  const times = new Map(Array.from({ length: sold }, (_, index) => [index + 1, 0]))
  for (const sale of sales) times.set(sale, (times.get(sale) ?? 0) + 1)
  return [...times].flatMap(([sale, count]) => {
    if (count === 0) return [`I1: the hot document counts sale ${sale}, which no row has`]
    if (sale > sold) return [`I2: the hot document has lost sale ${sale}`]
    return count > 1 ? [`I2: the hot document counts ${count} rows as the one sale ${sale}`] : []
  })
}
