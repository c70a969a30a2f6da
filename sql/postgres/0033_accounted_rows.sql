-- 0033_accounted_rows.sql (postgres)
-- why:        a double charge that only the provider's statement shows would be reported again after its refund (R51).
-- lock:       ACCESS EXCLUSIVE on step, catalog only; a nullable column without default rewrites nothing.
-- compatible: yes, the previous release ignores the column.

-- A person has accepted that the statement has this many rows for the call.
alter table :schema.step add column accounted_rows smallint;

-- An erasure empties request_hash. That of the previous release does not know the facts, and a later one skips what is erased.
create function :schema.step_erase_facts() returns trigger language plpgsql as $erase$
begin
  new.facts := null;
  return new;
end
$erase$;
create trigger step_erase_facts before update of request_hash on :schema.step for each row
  when (new.request_hash = '' and new.facts is not null)
  execute function :schema.step_erase_facts();
