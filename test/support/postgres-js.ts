/** Both major versions of postgres.js, under the types of version 4. */
import postgres4 from 'postgres'
import postgres3 from 'postgres3'

export type Sql = postgres4.Sql
export type Options = postgres4.Options<Record<string, postgres4.PostgresType>>
export type Driver = typeof postgres4

export const DRIVERS: Readonly<Record<'3' | '4', Driver>> = { 3: postgres3 as never, 4: postgres4 }

/** Transforms and types that would change the store's own statements if they reached them. */
export function unusual(driver: Driver): Options {
  const marked = (oid: number) => ({ to: oid, from: [oid], serialize: String, parse: (text: string) => `<${text}>` })
  return { transform: driver.camel, types: { bigint: driver.BigInt, uuid: marked(2950), numeric: marked(1700) } }
}
