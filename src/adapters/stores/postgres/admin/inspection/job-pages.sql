-- The pages of once.admin.jobs. ../../connection/restricted-role.ts explains the columns that are marked as data.

-- name: browse.queues
-- prepared: no
-- The recursion takes one step through operation_due for each kind and version. Without any, one row still has the time.
with recursive queues as (
  (select kind, kind_version from :schema.operation where due_at is not null order by kind, kind_version limit 1)
  union all
  select following.* from queues, lateral (
    select kind, kind_version from :schema.operation
    where due_at is not null and (kind, kind_version) > (queues.kind, queues.kind_version)
    order by kind, kind_version limit 1
  ) following
)
select kind, kind_version, extract(epoch from now) * 1000 as now_ms
from pg_catalog.clock_timestamp() now left join queues on true;

-- name: browse.page
-- prepared: no
-- Only the branch of the range runs.
with after as (select timestamptz 'epoch' + :afterMicros::bigint * interval '1 microsecond' as at),
job as not materialized (
  select id, scope, kind, kind_version, state, failures, created_at, due_at, lease_until, expires_at,
    case when waits_until = due_at then waits_for end as waits_for,
    least(expires_at, response_expires_at) as purge_at, /* data */ not_applied
  from :schema.operation
)
select id::text as id, scope, kind, kind_version, failures, waits_for,
  case when state <> 'parked' or not_applied is null then state::text
    when not_applied::boolean then 'rejected' else 'succeeded' end as state,
  (extract(epoch from at) * 1000000)::bigint::text as at_micros, extract(epoch from created_at) * 1000 as created_at_ms,
  lease_until > pg_catalog.now() as is_held, expires_at <= pg_catalog.now() as is_expired
from (
  (select due_at as at, * from job
    where :range::text = 'queue' and kind = :kind::text and kind_version = :version::int and due_at >= (select at from after)
      and (due_at > (select at from after) or id > :afterId::uuid) is true
    order by due_at, id limit :limit::int)
  union all
  (select created_at, * from job
    where :range::text = 'stopped' and expires_at = 'infinity' and state = :state:: :schema.operation_state
      and (created_at, id) > ((select at from after), :afterId::uuid)
    order by created_at, id limit :limit::int)
  union all
  (select purge_at, * from job
    where :range::text = 'finished' and expires_at < 'infinity' and purge_at <= (select at from after)
      and (purge_at < (select at from after) or id < :afterId::uuid) is true
    order by purge_at desc, id desc limit :limit::int)
) page
order by at, page.id;

-- name: browse.payload_starts
-- prepared: no
select id::text as id, pg_catalog.substr(payload, 1, :chars::int) as payload_start
from (select id, /* data */ payload from :schema.operation where id = any(:ids::uuid[])) job;
