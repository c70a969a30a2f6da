-- Marks: one row for each message that a consumer has applied, inserted in the handler's transaction.
--
-- A statement with :lockTimeoutMs limits only its own waits for locks (55P03). It saves the application's limit in
-- effectively_once.lock_timeout, and restores it above the count, which is complete before the outer select runs.
--
-- `offset 0` keeps a subquery from becoming a join, which walks the whole index if its table was empty when it was analysed.

-- name: inbox.mark
-- columns: xid, marks
-- The usual gate, for a message that is probably new. It aborts the transaction if the mark exists (23505), or if the message is
-- busy or a row of `stopKey` waits (a null id, 23502).
-- It repeats the checks of the function `open` to save the call.
-- With `select` instead of `values`, the server would set up a subquery at each run.
insert into :schema.inbox as mark (id, consumer, source, message_id, fingerprint, member_digests, expires_at)
values (
  case
    -- If our BEGIN did not run, end the session. Otherwise the statements sent after this one would commit one by one.
    when pg_catalog.current_setting('transaction_deferrable') <> 'on'
      and :schema.end_session() then null
    -- Another transaction is working on this message.
    when not pg_catalog.pg_try_advisory_xact_lock(:lockHigh::int, :lockLow::int) then null
    -- Bounds a silent owner. The function is needed if the application has its own limit, or before PostgreSQL 17.
    when case pg_catalog.current_setting('transaction_timeout', true)
      when '0' then pg_catalog.set_config('transaction_timeout', :idleTimeoutMs::text, true)
      else :schema.limit_transaction(:idleTimeoutMs::text, pg_catalog.current_setting('transaction_timeout', true))::text
    end is null then null
    when :stopKey::text is not null and :schema.inbox_has_key(:consumer::text, :stopKey::text) then null
    else :id::uuid
  end,
  :consumer::text, :source::text, :messageId::text, :fingerprint::bytea, :memberDigests::bytea,
  pg_catalog.clock_timestamp() + :retentionMs::float8 * interval '1 millisecond'
)
returning pg_catalog.pg_current_xact_id()::text as xid;

-- name: inbox.mark_first
-- columns: xid, marks
-- The gate for a message that may be known or behind. If the mark exists, or an earlier message of `stopKey` waits, `marks`
-- is 0 and inbox.verdicts gives the reason. The checks are those of inbox.mark.
with marked as (
  insert into :schema.inbox as mark (id, consumer, source, message_id, fingerprint, member_digests, expires_at)
  select
    case
      when pg_catalog.current_setting('transaction_deferrable') <> 'on'
        and :schema.end_session() then null
      when not pg_catalog.pg_try_advisory_xact_lock(:lockHigh::int, :lockLow::int) then null
      when case pg_catalog.current_setting('transaction_timeout', true)
        when '0' then pg_catalog.set_config('transaction_timeout', :idleTimeoutMs::text, true)
        else :schema.limit_transaction(:idleTimeoutMs::text, pg_catalog.current_setting('transaction_timeout', true))::text
      end is null then null
      when pg_catalog.set_config('lock_timeout', case
        when pg_catalog.set_config('effectively_once.lock_timeout', pg_catalog.current_setting('lock_timeout'), true)
          is not null then :lockTimeoutMs::text
      end, true) is null then null
      else :id::uuid
    end,
    :consumer::text, :source::text, :messageId::text, :fingerprint::bytea, :memberDigests::bytea,
    pg_catalog.clock_timestamp() + :retentionMs::bigint * interval '1 millisecond'
  where :stopKey::text is null or :schema.inbox_behind(:consumer::text, array[:id::uuid], array[:stopKey::text], true) = '{}'
  on conflict (id) do nothing
  returning 1
)
select counted.xid, counted.marks, pg_catalog.set_config('lock_timeout', coalesce(
  nullif(pg_catalog.current_setting('effectively_once.lock_timeout', true), ''), pg_catalog.current_setting('lock_timeout')
), true)
from (select pg_catalog.pg_current_xact_id()::text as xid, pg_catalog.count(*)::text as marks from marked) as counted;

-- name: inbox.mark_override
-- columns: xid, marks
-- inbox.mark_first for a message that an operator has redriven: it also renews an expired mark with the same content.
with marked as (
  insert into :schema.inbox as mark (id, consumer, source, message_id, fingerprint, member_digests, expires_at)
  select
    case
      when pg_catalog.current_setting('transaction_deferrable') <> 'on'
        and :schema.end_session() then null
      when not pg_catalog.pg_try_advisory_xact_lock(:lockHigh::int, :lockLow::int) then null
      when case pg_catalog.current_setting('transaction_timeout', true)
        when '0' then pg_catalog.set_config('transaction_timeout', :idleTimeoutMs::text, true)
        else :schema.limit_transaction(:idleTimeoutMs::text, pg_catalog.current_setting('transaction_timeout', true))::text
      end is null then null
      when pg_catalog.set_config('lock_timeout', case
        when pg_catalog.set_config('effectively_once.lock_timeout', pg_catalog.current_setting('lock_timeout'), true)
          is not null then :lockTimeoutMs::text
      end, true) is null then null
      else :id::uuid
    end,
    :consumer::text, :source::text, :messageId::text, :fingerprint::bytea, :memberDigests::bytea,
    pg_catalog.clock_timestamp() + :retentionMs::bigint * interval '1 millisecond'
  where :stopKey::text is null or :schema.inbox_behind(:consumer::text, array[:id::uuid], array[:stopKey::text], true) = '{}'
  on conflict (id) do update set handled_at = pg_catalog.clock_timestamp(), expires_at = excluded.expires_at
    where mark.expires_at <= pg_catalog.clock_timestamp() and mark.fingerprint = excluded.fingerprint
  returning 1
)
select counted.xid, counted.marks, pg_catalog.set_config('lock_timeout', coalesce(
  nullif(pg_catalog.current_setting('effectively_once.lock_timeout', true), ''), pg_catalog.current_setting('lock_timeout')
), true)
from (select pg_catalog.pg_current_xact_id()::text as xid, pg_catalog.count(*)::text as marks from marked) as counted;

-- name: inbox.mark_many
-- columns: xid, marks
-- The gate of a batch. An existing mark aborts the transaction (23505), because `on conflict` costs half as much again.
-- So does a waiting row of one of `stopKeys` (a null id, 23502).
-- Rows are inserted in the order of their ids, so two batches with the same messages cannot deadlock.
with opened as materialized (
  select
    :schema.open(:idleTimeoutMs::text),
    pg_catalog.set_config('lock_timeout', case
      when pg_catalog.set_config('effectively_once.lock_timeout', pg_catalog.current_setting('lock_timeout'), true)
        is not null then :lockTimeoutMs::text
    end, true),
    pg_catalog.clock_timestamp() + :retentionMs::bigint * interval '1 millisecond' as expires_at,
    :stopKeys::text[] is null or :schema.inbox_behind(:consumer::text, :ids::uuid[], :stopKeys::text[], false) = '{}' as is_free
), marked as (
  insert into :schema.inbox (id, consumer, source, message_id, fingerprint, member_digests, expires_at)
  select case when opened.is_free then given.id end, :consumer::text, given.source, given.message_id, given.fingerprint,
    given.member_digests, opened.expires_at
  from opened, unnest(:ids::uuid[], :messageIds::text[], :fingerprints::bytea[], :memberDigests::bytea[], :sources::text[])
    as given(id, message_id, fingerprint, member_digests, source)
  order by given.id
  returning 1
)
select counted.xid, counted.marks, pg_catalog.set_config('lock_timeout', coalesce(
  nullif(pg_catalog.current_setting('effectively_once.lock_timeout', true), ''), pg_catalog.current_setting('lock_timeout')
), true)
from (select pg_catalog.pg_current_xact_id()::text as xid, pg_catalog.count(*)::text as marks from marked) as counted;

-- name: inbox.mark_many_first
-- columns: xid, marks
-- The gate of a batch that needs a verdict for each message. It skips existing marks, and messages that are behind a waiting row.
with opened as materialized (
  select
    :schema.open(:idleTimeoutMs::text),
    pg_catalog.set_config('lock_timeout', case
      when pg_catalog.set_config('effectively_once.lock_timeout', pg_catalog.current_setting('lock_timeout'), true)
        is not null then :lockTimeoutMs::text
    end, true),
    pg_catalog.clock_timestamp() + :retentionMs::bigint * interval '1 millisecond' as expires_at
), marked as (
  insert into :schema.inbox (id, consumer, source, message_id, fingerprint, member_digests, expires_at)
  select given.id, :consumer::text, given.source, given.message_id, given.fingerprint, given.member_digests, opened.expires_at
  from opened, unnest(:ids::uuid[], :messageIds::text[], :fingerprints::bytea[], :memberDigests::bytea[], :sources::text[])
    as given(id, message_id, fingerprint, member_digests, source)
  where given.id <> all((select :schema.inbox_behind(:consumer::text, :ids::uuid[], :stopKeys::text[], :claimed::boolean))::uuid[])
  order by given.id
  on conflict (id) do nothing
  returning 1
)
select counted.xid, counted.marks, pg_catalog.set_config('lock_timeout', coalesce(
  nullif(pg_catalog.current_setting('effectively_once.lock_timeout', true), ''), pg_catalog.current_setting('lock_timeout')
), true)
from (select pg_catalog.pg_current_xact_id()::text as xid, pg_catalog.count(*)::text as marks from marked) as counted;

-- name: inbox.open_unmarked
-- columns: xid, letters
-- The gate of a consumer whose own table is the mark. It writes nothing, and returns the letters of inbox.verdicts.
select :schema.open(:idleTimeoutMs::text) as xid, (
  select pg_catalog.string_agg(case when given.key is not null
    and given.id = any((select :schema.inbox_behind(:consumer::text, :ids::uuid[], :stopKeys::text[], true))::uuid[])
  then 'b' else 'n' end, '' order by given.position)
  from unnest(:ids::uuid[], :stopKeys::text[]) with ordinality as given(id, key, position)
) as letters;

-- name: inbox.verdicts
-- One letter for each message: n new, d duplicate, m mismatch, e expired, b behind, g gone since the gate.
-- `fingerprints` holds 32 bytes for each.
select pg_catalog.pg_current_xact_id()::text as xid, pg_catalog.string_agg(case
  when mark.id is null then case when given.key is null then 'g' else 'b' end
  when mark.xmin = pg_catalog.pg_current_xact_id()::xid then 'n'
  when mark.fingerprint <> pg_catalog.substr(:fingerprints::bytea, 32 * given.position::int - 31, 32) then 'm'
  when mark.expires_at <= pg_catalog.clock_timestamp() then 'e'
  else 'd'
end, '' order by given.position) as letters
from unnest(:ids::uuid[], :stopKeys::text[]) with ordinality as given(id, key, position)
left join lateral (select id, xmin, fingerprint, expires_at from :schema.inbox where id = given.id offset 0) mark on true;

-- name: inbox.seal_claim
-- transaction.seal for a claimed message. It also deletes the waiting row, and fails if the claim was taken over.
select :schema.inbox_seal(:transactionId::text, :id::uuid, :owner::uuid, :attempts::int);

-- name: inbox.seal_claims
select :schema.inbox_seal_many(:transactionId::text, :ids::uuid[], :owners::uuid[], :attempts::int[]);

-- name: inbox.seal_sharing
select :schema.inbox_seal_sharing(:transactionId::text, :ids::uuid[], :owners::uuid[], :attempts::int[]);

-- name: inbox.hold
-- Above READ COMMITTED the seal would fail after a renewal of its claim. Renewals and claims skip a locked row.
select :schema.inbox_hold(:ids::uuid[]) is null;

-- name: inbox.own_bodies
select :schema.inbox_own_bodies(:ids::uuid[]);

-- name: inbox.seal_held
select :schema.inbox_seal_held(:transactionId::text, :ids::uuid[], :owners::uuid[], :attempts::int[]);

-- name: inbox.any_behind
select :schema.inbox_behind(:consumer::text, :ids::uuid[], :stopKeys::text[], :mayWait::boolean) <> '{}' as behind;

-- name: inbox.keep_results
-- Changes no row if the work has ended the transaction that wrote the marks. So each mark exists, and nothing is inserted.
-- An update would search for them, and under SERIALIZABLE conflict with the marks of other messages.
insert into :schema.inbox (id, result, consumer, source, message_id, fingerprint, expires_at)
select id, result, '', '', '', '', '-infinity'
from unnest(:ids::uuid[], :results::text[]) as given(id, result)
where pg_catalog.pg_current_xact_id_if_assigned() = :transactionId::xid8
on conflict (id) do update set result = excluded.result;

-- name: inbox.read_result
select result from :schema.inbox where id = :id::uuid;

-- name: inbox.if_newer
-- Changes one row if the version is higher than the stored one.
insert into :schema.inbox_version as stored (id, consumer, entity, version)
values (:id::uuid, :consumer::text, :entity::text, :version::bigint)
on conflict (id) do update set version = excluded.version, updated_at = pg_catalog.clock_timestamp()
  where stored.version < excluded.version;

-- name: inbox.purged_until
-- retention.marks writes this row. No entity of `ifNewer` is empty.
select version::text as ms from :schema.inbox_version
where id = pg_catalog.left(pg_catalog.encode(pg_catalog.sha256(pg_catalog.convert_to(:consumer::text, 'UTF8')), 'hex'), 32)::uuid;

-- name: inbox.lookup
-- A standby may not have a mark yet, so it returns a row with `standby` even if it finds none. A paused consumer asks
-- this too, so every read-only server counts.
select id, fingerprint, expires_at <= pg_catalog.clock_timestamp() as expired,
  pg_catalog.current_setting('transaction_read_only')::boolean as standby
from :schema.inbox
where id = any(:ids::uuid[])
union all
select null, null, null, true where pg_catalog.current_setting('transaction_read_only')::boolean;

-- name: inbox.first_content
-- prepared: no
-- The content with which an id was first seen. Only read after a mismatch.
select fingerprint, member_digests, false as waits from :schema.inbox where id = :id::uuid
union all
select fingerprint, member_digests, true from :schema.inbox_waiting where id = :id::uuid
order by waits
limit 1;
