-- 0033_accounted_rows.sql (postgres)
-- why:        a double charge that only the provider's statement shows would be reported again after its refund (R51).
-- lock:       ACCESS EXCLUSIVE on step, catalog only; a nullable column without default rewrites nothing.
-- compatible: yes, the previous release ignores the column.

-- A person has accepted that the statement has this many rows for the call.
alter table :schema.step add column accounted_rows smallint;
