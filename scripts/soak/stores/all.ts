/** The stores of the soak. Each has a file with its server and its stored data, and one with the application's statements. */
import type { StoreServer } from './server.ts'

interface StoreFile {
  startServer(): Promise<StoreServer>
}

export const STORES: ReadonlyMap<string, () => Promise<StoreFile>> = new Map<string, () => Promise<StoreFile>>([
  ['postgres', () => import('./postgres.ts')],
  ['mongodb', () => import('./mongodb.ts')],
])
