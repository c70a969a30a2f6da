-- name: move.age_jobs
-- prepared: no
-- Only for tests.
update :schema.operation
set created_at = created_at - :ms::bigint * interval '1 millisecond',
  waits_until = waits_until - :ms::bigint * interval '1 millisecond',
  due_at = coalesce(lease_until, due_at - :ms::bigint * interval '1 millisecond')
where expires_at = 'infinity' and kind is not null;
