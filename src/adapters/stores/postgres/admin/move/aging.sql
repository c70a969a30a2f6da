-- name: move.age_jobs
-- prepared: no
-- Only for tests.
with limits as (
  update :schema.control
  set next_at = next_at - :ms::bigint * interval '1 millisecond', held_until = held_until - :ms::bigint * interval '1 millisecond',
    turn_at = turn_at - :ms::bigint * interval '1 millisecond'
  where held_until is not null or next_at > pg_catalog.now() or turn_at is not null
), calls as (
  update :schema.step
  set first_attempt_at = first_attempt_at - :ms::bigint * interval '1 millisecond',
    last_attempt_at = last_attempt_at - :ms::bigint * interval '1 millisecond',
    unknown_since = unknown_since - :ms::bigint * interval '1 millisecond'
  where state in ('intended', 'unknown')
)
update :schema.operation
set created_at = created_at - :ms::bigint * interval '1 millisecond',
  waits_until = waits_until - :ms::bigint * interval '1 millisecond',
  lined_at = lined_at - :ms::bigint * interval '1 millisecond',
  due_at = coalesce(lease_until, due_at - :ms::bigint * interval '1 millisecond')
where expires_at = 'infinity' and kind is not null;

-- name: move.age_children
-- prepared: no
-- Only for tests.
update :schema.operation child set parent_start_ms = parent_start_ms - :ms::bigint
where parent_start_ms is not null and (select expires_at = 'infinity' from :schema.operation where id = child.parent);

-- name: move.age_keys
-- prepared: no
-- Only for tests.
with marks as (
  update :schema.inbox
  set handled_at = handled_at - :ms::bigint * interval '1 millisecond',
    expires_at = expires_at - :ms::bigint * interval '1 millisecond'
), purged as (
  update :schema.inbox_version set version = version - :ms::bigint where entity = ''
)
update :schema.operation
set created_at = created_at - :ms::bigint * interval '1 millisecond',
  expires_at = expires_at - :ms::bigint * interval '1 millisecond',
  response_expires_at = response_expires_at - :ms::bigint * interval '1 millisecond'
where expires_at < 'infinity';

-- name: move.end_leases
-- prepared: no
-- Only for tests.
update :schema.operation
set lease_until = now() - interval '1 millisecond',
  due_at = case when due_at is not null then now() - interval '1 millisecond' end
where expires_at = 'infinity' and lease_until > now()
returning id;
