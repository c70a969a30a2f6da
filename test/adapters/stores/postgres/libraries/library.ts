/** The libraries of ./libraries.mjs, as far as the tests use them. */
import type pg from 'pg'
import type { LibraryTransaction as Tx } from '../../../../../src/index.ts'

export interface Library {
  /** The main object, which is not a transaction. */
  readonly db: Tx
  /** Some libraries start the query only when it is awaited. */
  insert(name: string, on?: Tx): Promise<unknown>
  rows(query: string, on?: Tx): Promise<unknown[]>
  transaction<T>(work: (tx: Tx) => Promise<T>, on?: Tx): Promise<T>
  serializable<T>(work: (tx: Tx) => Promise<T>): Promise<T>
  /** Missing if the library has only transactions with a callback. */
  readonly begin?: () => Promise<ManualTransaction>
  close?(): Promise<void>
}

export interface ManualTransaction {
  readonly on: Tx
  rollback(): Promise<unknown>
}

export interface Prisma {
  readonly written: Record<'create' | 'findUnique', (args: object) => Promise<unknown>>
  readonly $queryRawUnsafe: (text: string) => Promise<unknown>
  $transaction(work: Promise<unknown>[] | ((tx: Prisma) => Promise<unknown>), options?: object): Promise<unknown>
  $extends(extension: object): Prisma
}

export const NAMES = ['Drizzle', 'Kysely', 'Knex', 'TypeORM', 'Sequelize', 'MikroORM', 'Prisma'] as const
export type Name = (typeof NAMES)[number]

interface Libraries {
  readonly open: Record<Name, (pool: pg.Pool, url: string, options?: object) => Promise<Library> | Library>
  readonly earlyKysely: (pool: pg.Pool, ...works: ((tx: Tx) => Promise<unknown>)[]) => Promise<void>
  readonly PrismaClient: new (options: object) => Prisma
  /** Only Prisma 6 has a native engine. */
  readonly NativePrismaClient: (new (options: object) => Prisma & { $connect(): Promise<void> }) | undefined
  readonly prismaOptions: (pool: object) => object
}

const file = './libraries.mjs'
export const libraries = (await import(file)) as Libraries
