-- The ledger. Its rules are in ledger.functions.sql.
--
-- These statements run on the application's connections, so they are not prepared. Amounts and instants are returned
-- as text, which no type parser of the application changes.

-- name: ledger.post
-- prepared: no
select r_kind, r_at, null as r_by
from :schema.ledger_post(
  :id::text, :fingerprint::bytea, :note::text, :accounts::text[], :currencies::text[], :amounts::bigint[]
);

-- name: ledger.reverse
-- prepared: no
select r_kind, r_at, r_by
from :schema.ledger_reverse(:id::text, :fingerprint::bytea, :note::text, :original::text);

-- name: ledger.hold
-- prepared: no
select pg_catalog.current_setting('transaction_isolation') as isolation, :schema.ledger_hold(:accounts::text[]);

-- name: ledger.balance
-- prepared: no
select coalesce(pg_catalog.sum(amount), 0)::text as amount
from :schema.ledger_movement
where account = :account::text and currency = :currency::text;

-- name: ledger.balance_as_of
-- prepared: no
select coalesce(pg_catalog.sum(amount), 0)::text as amount
from :schema.ledger_movement
where account = :account::text and currency = :currency::text and recorded_at <= :at::timestamptz;

-- name: ledger.balances
-- prepared: no
select currency, pg_catalog.sum(amount)::text as amount
from :schema.ledger_movement
where account = :account::text
group by currency
order by currency;

-- name: ledger.balances_as_of
-- prepared: no
select currency, pg_catalog.sum(amount)::text as amount
from :schema.ledger_movement
where account = :account::text and recorded_at <= :at::timestamptz
group by currency
order by currency;

-- name: ledger.open
-- prepared: no
-- Counts the other open transactions that can still commit an entry recorded up to `at`.
select (:schema.ledger_open(:at::timestamptz) - (
  select pg_catalog.count(*) from pg_catalog.pg_locks as own
  where own.pid = pg_catalog.pg_backend_pid() and own.locktype = 'advisory' and own.objsubid = 2
    and own.classid::bigint = :schema.ledger_lock_class()
    and own.objid::bigint <= :schema.ledger_second(:at::timestamptz)
))::text as open;

-- name: ledger.entry
-- prepared: no
select entry.id, :schema.ledger_instant(entry.recorded_at) as recorded_at, entry.note,
  (select original.id from :schema.ledger_entry as original where original.seq = entry.reverses) as reverses,
  (select reversal.id from :schema.ledger_entry as reversal where reversal.reverses = entry.seq) as reversed_by,
  (
    select pg_catalog.json_agg(pg_catalog.json_build_array(account, amount::text, currency) order by line)::text
    from :schema.ledger_movement as movement
    where movement.entry = entry.seq
  ) as movements
from :schema.ledger_entry as entry
where entry.id = :id::text;
