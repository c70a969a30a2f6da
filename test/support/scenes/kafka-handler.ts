/** The handler of ./kafka.ts and its processes. Its table has no constraint, so a message that is applied twice shows. */
import type { ReceivedMessage } from '../../../src/index.ts'

export const APPLIED = 'create table applied (seq bigserial, n integer, key text)'

export interface Handled {
  readonly tx: { query(text: string, values: unknown[]): Promise<unknown> }
  readonly message: ReceivedMessage
}

export const numberOf = (message: ReceivedMessage): number => (message.body as { n: number }).n

export async function apply({ tx, message }: Handled): Promise<void> {
  await tx.query('insert into applied (n, key) values ($1, $2)', [numberOf(message), message.orderingKey ?? null])
}
