import { randomUUID } from 'node:crypto'

export const DAY_MS = 86_400_000

/** A UUIDv7 that was made so many days ago. */
export function keyOfAge(days: number): string {
  const hex = Math.round(Date.now() - days * DAY_MS)
    .toString(16)
    .padStart(12, '0')
  return `${hex.slice(0, 8)}-${hex.slice(8)}-7${randomUUID().slice(15)}`
}
