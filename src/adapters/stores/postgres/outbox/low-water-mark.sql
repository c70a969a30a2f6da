-- The facts from which a relay derives its low-water mark (src/domain/relay/low-water-mark.ts). They are statements of their own, so that a
-- role without a right on `audit` can still read the outbox.

-- name: outbox.era
-- columns: era
-- Changes with the server, with a restart of the sequence, and with every act of an operator: each release writes the
-- audit in the statement that redrives. An act that commits a lower number of the audit later is an open writer until then.
select pg_catalog.concat_ws(' ',
  pg_catalog.date_part('epoch', pg_catalog.pg_postmaster_start_time()),
  pg_catalog.pg_relation_filenode(pg_catalog.pg_get_serial_sequence(:outbox::text, 'seq')::pg_catalog.regclass),
  (select pg_catalog.max(seq) from :schema.audit)) as era;

-- name: outbox.writers
-- columns: open
-- An insert locks the table before it draws a number, and keeps that lock until its commit is visible. Transaction ids
-- would not do: a transaction whose first write is this insert draws its number before it gets an id.
-- Null if the answer could mislead. A transaction that is prepared (no pid) or is just ending (number 0) may have had
-- another name, sessions that cache numbers use them later, and a standby does not show the locks of writers.
select case
  when pg_catalog.bool_or(pid is null or virtualtransaction like '%/0') is not true
    and not pg_catalog.pg_is_in_recovery()
    and not pg_catalog.row_security_active(:audit::text)
    and (select seqcache = 1 from pg_catalog.pg_sequence
      where seqrelid = pg_catalog.pg_get_serial_sequence(:outbox::text, 'seq')::pg_catalog.regclass)
  then coalesce(pg_catalog.string_agg(virtualtransaction, ' '), '') end as open
from pg_catalog.pg_locks
where locktype = 'relation' and mode = 'RowExclusiveLock'
  and relation = (select (:outbox::text)::pg_catalog.regclass::pg_catalog.oid)
  and database = (select oid from pg_catalog.pg_database where datname = pg_catalog.current_database());
