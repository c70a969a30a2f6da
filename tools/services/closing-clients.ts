/**
 * Closing clients: pg's pool reports its end while its sockets are still closing. A server that cuts them at that
 * moment sends an error that has no listener any more, and so crashes the process.
 *
 * @module
 */

/** Longest wait for clients that are leaving, milliseconds. */
export const CLOSING_MS = 1_000
const LOOK_MS = 10

/**
 * SQL that waits, at most {@link PARTING_MS}, until the server or one database has no other connections.
 *
 * @param database - Letters, digits and `_` only.
 */
export const clientsClosed = (database?: string): string => `do $$ begin
  for look in 1..${CLOSING_MS / LOOK_MS} loop
    perform pg_stat_clear_snapshot();
    exit when not exists (
      select from pg_stat_activity where backend_type = 'client backend' and pid <> pg_backend_pid()
        ${database === undefined ? '' : `and datname = '${database}'`});
    perform pg_sleep(${LOOK_MS / 1_000});
  end loop;
end $$`
