-- 0064_stopped_keys.sql (postgres)
-- why:        later messages of an ordering key overtook a quarantined one.
-- lock:       ACCESS EXCLUSIVE on inbox_waiting, catalog only; the rows met the narrower check, so they are not read.
-- compatible: yes, the previous release never claims such a row, and lets the later rows of its key wait.

alter table :schema.inbox_waiting
  drop constraint inbox_waiting_reason,
  -- `quarantined`: the message is in inbox_quarantine, and this row keeps its place in its key. It sleeps until a person decides.
  add constraint inbox_waiting_reason check (reason in ('failed', 'no-handler', 'behind', 'claimed', 'redriven', 'quarantined')) not valid;
