-- 0033_facts.sql (postgres)
-- why:        a request is erased when its result is stored, so no amount was left to compare with a provider's statement (R47).
-- lock:       ACCESS EXCLUSIVE on step, catalog only; nullable columns without default rewrite nothing.
-- compatible: yes, the previous release ignores the columns.
alter table :schema.step
  -- The option `facts` of an effect: JSON text, encrypted like the request.
  add column facts text,
  -- A person has accepted that the statement has this many rows for the call.
  add column accounted_rows smallint;
