/** PostgreSQL 15 of Debian's package: it has psql, which the binaries from npm lack. */
import { existsSync } from 'node:fs'

const BINARIES = '/usr/lib/postgresql/15/bin'

/** Folder with its binaries; undefined when it is not installed. */
export const postgres15: string | undefined = existsSync(`${BINARIES}/postgres`) ? BINARIES : undefined
