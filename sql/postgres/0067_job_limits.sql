-- 0067_job_limits.sql (postgres)
-- why:        only a whole kind could have priority.
-- lock:       ACCESS EXCLUSIVE on operation, catalog only.
-- compatible: yes, the previous release ignores the column.

alter table :schema.operation
  -- While the job is due, claims count it as so much older. Null without a head start of its own.
  add column head_start_ms bigint;
