-- why:      finds the jobs that have a head start, or stand in line for a further attempt. Other jobs have no entry in it.
create index concurrently operation_overtaking on :schema.operation
  (:schema.job_overtakes_by(head_start_ms, fence > 0 and lined_at = due_at), kind, kind_version,
    :schema.job_line(scope, lined_at is not null), :schema.job_rank(due_at, head_start_ms), pg_catalog.timezone('UTC', due_at))
  where (head_start_ms is not null or fence > 0 and lined_at = due_at) and due_at is not null;
