-- why:      finds the jobs that overtake others of their kind, in their order. Other jobs have no entry in it.
create index concurrently operation_overtaking on :schema.operation
  (kind, kind_version, :schema.job_line(scope, lined_at is not null), :schema.job_rank(due_at, head_start_ms), pg_catalog.timezone('UTC', due_at))
  where head_start_ms is not null and due_at is not null;
