-- Lost commits. A loss is a row of `progress`, which is never purged. Its id ends with the start of
-- the new server, so that all processes write the same row. No hash of a stream begins with so many zeros.

-- name: lost.raise
-- A counter that a mere crash can take back would prove nothing.
select r_started_ms::text as started_ms, r_counter::text as counter, r_at_ms::text as at_ms, r_loss as loss,
  :schema.server_sign(:id::uuid, r_started_ms, :kinds::text[], :isClosed::boolean)::text as unchecked_from_ms,
  case when pg_catalog.current_setting('synchronous_commit') = 'off'
    then pg_catalog.set_config('synchronous_commit', 'local', true) end
from :schema.server_raise(:id::uuid, :startedMs::bigint, :counter::bigint, :atMs::bigint, :calls::text::json, :hasWritten::boolean);

-- name: lost.report
-- prepared: no
select :schema.server_take_report(:id::uuid, :jobs::text::json, :isWhole::boolean, :fromMs::bigint, :toMs::bigint);

-- name: lost.check_age
-- prepared: no
select :schema.server_check_ms()::text as age_ms;

-- name: lost.check
-- prepared: no
select r_answer as answer, r_from_ms::text as from_ms, r_to_ms::text as to_ms, r_loss as loss
from :schema.server_check(:tickIds::text::json, true);

-- name: lost.due_schedules
-- prepared: no
select r_scope as scope, r_key as key, r_position as position from :schema.server_due_schedules(:toMs::bigint);

-- name: lost.open
-- prepared: no
select loss, (extract(epoch from pg_catalog.clock_timestamp() - at) * 1000)::bigint::text as age_ms
from (
  select position, advanced_at
  from :schema.progress
  where id between '00000000-0000-0000-0001-000000000000' and '00000000-0000-0000-0001-ffffffffffff'
    and position not like '%"accepted"%'
  union all
  select :schema.server_loss(server, coalesce(claimed_at, pg_catalog.clock_timestamp())), seen_at
  from :schema.server_unlisted() server
) found (loss, at)
order by at;

-- name: lost.accept
-- prepared: no
-- The row stays, because an idle process may notice the same loss much later. Without workers, a loss may have no row yet.
with added as (
  insert into :schema.progress (id, scope, name, number, position)
  select :schema.server_loss_id(server), 'effectively-once', 'commits-lost', 1,
    (:schema.server_loss(server, :to::text::timestamptz)::jsonb || '{"accepted": true}')::text
  from :schema.server_unlisted() server
  where :to::text::timestamptz between lost_from and pg_catalog.clock_timestamp() + interval '1 millisecond'
  returning position
), accepted as (
  update :schema.progress set position = (position::jsonb || '{"accepted": true}')::text
  where id between '00000000-0000-0000-0001-000000000000' and '00000000-0000-0000-0001-ffffffffffff'
    and position not like '%"accepted"%' and pg_catalog.strpos(position, '"to":"' || :to::text || '"') > 0
  returning position
)
insert into :schema.audit (actor, act, subject, reason, detail)
select :actor::text, 'database.account', pg_catalog.current_database(), :reason::text, position
from (select position from accepted union all select position from added) entry
returning true as accepted;
