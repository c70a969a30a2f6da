-- 0062_shared_limits.sql (postgres)
-- why:        kinds that call one provider could not share a limit, and a job that was cancelled before its first step was never
--             compensated.
-- lock:       ACCESS EXCLUSIVE on control and operation, catalog only.
-- compatible: yes, the previous release ignores the columns.

alter table :schema.control
  -- The control `limit:NAME` that the kind's last claim has used, and the time of that claim.
  add column shares text,
  add column shared_at timestamptz,
  -- That claim had a slot but no turn for a job: its due time, less the kind's head start.
  add column waits_since timestamptz;

alter table :schema.operation
  -- true: it was started with whenCancelled: 'compensate'.
  add column compensates_early boolean;
