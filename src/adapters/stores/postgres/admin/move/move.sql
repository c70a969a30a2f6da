-- A database that was moved, upgraded or copied. The functions are in copies.functions.sql and sequences.functions.sql.
-- The name of the environment is the row of `progress` with the id zero, which no hash of a stream has.

-- name: move.visible
-- prepared: no
select :schema.refuse_hidden_rows(:tables::text);

-- name: move.look
-- prepared: no
-- With `renews`, a copy without work adopts itself before the application adds some.
select :schema.refuse_hidden_rows(:tables::text), :schema.has_sequence_behind() as behind,
  case when :renews::boolean then :schema.origin_renew() is null end;

-- name: move.limit
-- prepared: no
select pg_catalog.set_config('lock_timeout', '2s', true),
  pg_catalog.set_config('statement_timeout', :statementMs::text, true),
  pg_catalog.set_config('idle_in_transaction_session_timeout', '10s', true);

-- name: move.lift
-- prepared: no
select pg_catalog.array_to_string(r_lifted, ',') as lifted, r_renumbered::text as renumbered
from :schema.lift_sequences();

-- name: move.renumber
-- prepared: no
-- For sequences that were copied by hand after the application had begun to write.
select :schema.renumber_outbox(null)::text as renumbered;

-- name: move.adopt
-- prepared: no
select :schema.origin_adopt() as was_copy;

-- name: move.trust_server
-- prepared: no
-- An operator has dealt with the loss, so no later check or proof puts the calls in doubt again.
update :schema.server_start set checked_at = coalesce(checked_at, pg_catalog.clock_timestamp()), is_lost = true
where checked_at is null or started_ms = :schema.server_started_ms();

-- name: move.see_server
-- prepared: no
select :schema.server_see() is null;

-- name: move.audit
-- prepared: no
insert into :schema.audit (actor, act, subject, reason, detail)
values (:actor::text, :act::text, pg_catalog.current_database(), :reason::text, :detail::text);

-- name: move.environment
-- prepared: no
select position::json #>> '{}' as environment
from :schema.progress
where id = '00000000-0000-0000-0000-000000000000';

-- name: move.name_environment
-- prepared: no
-- Returns the name that is stored afterwards. Without `replace`, the first name stays.
insert into :schema.progress as stored (id, scope, name, number, position)
select '00000000-0000-0000-0000-000000000000', 'effectively-once', 'environment', 1, pg_catalog.to_json(:environment::text)::text
where :schema.refuse_hidden_rows('progress')
on conflict (id) do update set position = case when :replace::boolean then excluded.position else stored.position end
returning position::json #>> '{}' as environment;

-- name: move.unfinished
-- prepared: no
-- An idle worker or consumer holds no lease, but its last look for work is usually still the statement of a session.
-- In a copy they only wait.
select exists (select from :schema.outbox_lane where lease_until > pg_catalog.clock_timestamp())
    or exists (select from :schema.operation where expires_at = 'infinity' and lease_until > pg_catalog.clock_timestamp())
    or not :schema.is_copy() and exists (
      select from pg_catalog.pg_stat_activity
      where datname = pg_catalog.current_database() and state_change > pg_catalog.clock_timestamp() - interval '30 seconds'
        and query ~ '^.. effectively-once.(job|inbox)[.](claim_due|due_consumers) '
        and pg_catalog.strpos(query, :quotedSchema::text) > 0
    ) as in_use, :schema.is_copy() as is_copy,
  ((select pg_catalog.count(*) from :schema.outbox) + (select pg_catalog.count(*) from :schema.outbox_parked)
    + (select pg_catalog.count(*) from :schema.outbox_quarantine)
    + (select pg_catalog.count(*) from :schema.outbox_kept))::text as outbox,
  ((select pg_catalog.count(*) from :schema.inbox_waiting where reason <> 'quarantined')
    + (select pg_catalog.count(*) from :schema.inbox_quarantine))::text as inbox,
  (select pg_catalog.count(*) from :schema.operation where expires_at = 'infinity')::text as operations,
  (select pg_catalog.count(*) from :schema.schedule)::text as schedules;

-- name: move.delete_unfinished
-- prepared: no
-- The table `undo` holds discarded messages, which could be brought back.
with pending as (delete from :schema.outbox),
  parked as (delete from :schema.outbox_parked),
  unpublishable as (delete from :schema.outbox_quarantine),
  kept as (delete from :schema.outbox_kept),
  slots as (delete from :schema.outbox_slot),
  waiting as (delete from :schema.inbox_waiting),
  unprocessable as (delete from :schema.inbox_quarantine),
  discarded as (delete from :schema.undo),
  scheduled as (delete from :schema.schedule),
  refused as (update :schema.operation set refused = null, refused_at = null, payload = null where refused_at is not null)
delete from :schema.operation where expires_at = 'infinity';
