-- Whether Debezium gets the outbox's inserts, and the messages that were kept while it did not.

-- name: capture.gap
-- prepared: no
select r_gap as gap, r_slot as slot from :schema.outbox_gap(:slot::text, :isOnStandby::boolean);

-- name: capture.first_kept
-- prepared: no
-- A process that names no slot may see that of another reader, so it leaves the rows that wait for a named one.
select lane from :schema.outbox_kept
where (slot is null or :isDeclared::boolean) and (select :schema.is_original())
order by lane, seq, id limit 1;

-- name: capture.insert_kept
-- prepared: no
-- A second process waits for the first one's rows, and then finds them deleted, so their order stays.
with moved as (
  delete from :schema.outbox_kept
  where ctid = any(array(
      select ctid from :schema.outbox_kept where slot is null or :isDeclared::boolean order by lane, seq, id limit :limit::int
    ))
    and (select r_gap is null from :schema.outbox_gap(:slot::text, :isOnStandby::boolean))
  returning *
)
insert into :schema.outbox (lane, id, topic, ordering_key, payload, encoding, content_type, headers, created_at)
select lane, id, topic, ordering_key, payload, encoding, content_type, headers, created_at
from moved
order by lane, seq
returning ctid::text as place;

-- name: capture.delete_inserted
-- prepared: no
delete from :schema.outbox where ctid = any(:places::text[]::pg_catalog.tid[]);

-- name: capture.note
-- prepared: no
-- Without a name, the slot is known only if the database has no other. However many processes add messages, a half minute
-- counts once.
with slots as (
  select slot_name, confirmed_flush_lsn from pg_catalog.pg_replication_slots
  where database = pg_catalog.current_database() and not temporary and confirmed_flush_lsn is not null
    and slot_name = coalesce(:slot::text, slot_name)
)
insert into :schema.outbox_slot as seen (name, position)
select slot_name, confirmed_flush_lsn from slots where (select pg_catalog.count(*) from slots) = 1
on conflict (name) do update
set position = excluded.position, round_at = excluded.round_at,
  moved_at = case when seen.position = excluded.position then seen.moved_at else excluded.moved_at end,
  rounds = case when seen.position = excluded.position then seen.rounds + 1 else 0 end
where seen.position <> excluded.position or :hasAdded::boolean and seen.round_at <= excluded.round_at - interval '29 seconds';

-- name: capture.kept
-- prepared: no
-- `capture.stopped` is only sent if a process has seen a slot: most databases have none, and their roles may not see that.
select kept.*, exists (select from :schema.outbox_slot) as has_slot
from (
  select pg_catalog.count(*)::int as count,
    extract(epoch from pg_catalog.clock_timestamp() - pg_catalog.min(created_at)) * 1000 as oldest_ms
  from (select created_at from :schema.outbox_kept order by lane, seq, id limit :countMax::int) front
) kept;

-- name: capture.stopped
-- prepared: no
-- The position of a healthy connector stands still while the outbox is quiet, so an active slot is judged by its rounds.
select seen.name, extract(epoch from pg_catalog.clock_timestamp() - seen.moved_at) * 1000 as still_ms
from :schema.outbox_slot seen
join pg_catalog.pg_replication_slots slot on slot.slot_name = seen.name and slot.database = pg_catalog.current_database()
where case
  when slot.active then slot.confirmed_flush_lsn = seen.position and seen.rounds >= :roundsMax::int
  else seen.moved_at <= pg_catalog.clock_timestamp() - :inactiveMs::int * interval '1 millisecond'
end
order by seen.moved_at;
