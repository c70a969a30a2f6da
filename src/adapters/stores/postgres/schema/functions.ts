/**
 * The functions of the files `NAME.functions.sql`, which `migrate` installs all at once.
 *
 * Their revision is the body of one more function. So it commits with them, every dump that has them has it, and any role
 * reads it from the catalog.
 *
 * @module
 */

import type { FunctionsStep } from '../../../../contracts/store/migration.ts'

export interface Revision {
  readonly revision: number
  readonly checksum: string
}

export interface Functions extends Revision {
  /** The definitions, with `:schema` still in them. */
  readonly sql: string
}

/** Reads the body of `functions_revision`. Undefined if the schema has only the functions that its migrations made. */
export function storedRevision(body: unknown): Revision | undefined {
  const [, revision, checksum] = /^select (\d+), '(\w+)'$/.exec(String(body)) ?? []
  return checksum === undefined ? undefined : { revision: Number(revision), checksum }
}

/** Undefined if the schema has these functions or newer ones. The SQL still has `:schema` in it. */
export function functionsStep(shipped: Functions | undefined, stored: Revision | undefined): FunctionsStep | undefined {
  if (shipped === undefined || (stored !== undefined && stored.revision >= shipped.revision)) return undefined
  const { revision, checksum } = shipped
  // The first block is for a dry run's output that is applied late. Unchecked bodies may call functions that come later.
  // sql-built: all values come from files of this package.
  const sql = `-- The functions, revision ${revision}
do $newer$
begin
  if pg_catalog.to_regproc(':schema.functions_revision') is null then
    return;
  elsif (select revision from :schema.functions_revision()) > ${revision} then
    raise exception 'the schema has newer functions than revision ${revision}';
  end if;
end
$newer$;
set local check_function_bodies = off;
${shipped.sql}create or replace function :schema.functions_revision(out revision integer, out checksum text)
  language sql as $$select ${revision}, '${checksum}'$$;
`
  return { before: stored?.revision ?? null, after: revision, sql }
}
