-- why:      finds the jobs that have a head start, or have taken their scope's turn already. Other jobs have no entry in it.
create index concurrently operation_overtaking on :schema.operation
  (kind, kind_version, :schema.job_line(scope, lined_at is not null), (is_admitted is true), :schema.job_rank(due_at, head_start_ms),
    pg_catalog.timezone('UTC', due_at))
  where (head_start_ms is not null or is_admitted) and due_at is not null;
