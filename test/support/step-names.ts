/** Ways to rename every step of a program. A program that declares its directions must not notice. */
import { createHash } from 'node:crypto'

const digest = (role: string) => createHash('sha256').update(role).digest('hex').slice(0, 8)

export const meaningless = (role: string): string => `s${digest(role)}`
/** Each name has the words from which 0.5.0 has guessed. */
export const misleading = (role: string): string => `refund-payout-${digest(role)}`
