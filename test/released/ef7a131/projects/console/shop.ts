import type { AddressInfo } from 'node:net'
import { createOnce } from 'effectively-once'
import { pglite } from 'effectively-once/pglite'
import { postgres } from 'effectively-once/postgres'

export const once = createOnce({ store: postgres(pglite()) })
await once.migrate()

export const port = Number(process.env.PORT ?? 3000)

export function printAddress(address: AddressInfo | string | null): void {
  console.log(`http://127.0.0.1:${(address as AddressInfo).port}/operations`)
}

export interface User {
  readonly email: string
  readonly isAdmin: boolean
}

/** Stands for your sign-in: it knows one session, whose id is in STAFF_SESSION. */
export function staffOf(cookie: string | undefined): User | undefined {
  const session = process.env.STAFF_SESSION
  return session && cookie === `session=${session}` ? { email: 'support@example.com', isAdmin: true } : undefined
}
