-- why:      finds failed jobs and abandoned requests among any number of healthy jobs, which have no entry in it.
create index concurrently operation_troubled on :schema.operation (due_at, created_at)
  where state = 'processing' and (due_at is null or failures > 0 or claims > 2);
