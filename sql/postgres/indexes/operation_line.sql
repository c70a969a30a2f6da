-- why:      finds the next scope with a due job in a kind with limit.perScope. Other kinds have no entry in it.
create index concurrently operation_line on :schema.operation
  (kind, kind_version, :schema.job_line(scope, lined_at = due_at), pg_catalog.timezone('UTC', due_at))
  where lined_at is not null and due_at is not null;
