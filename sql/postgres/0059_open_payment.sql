-- 0059_open_payment.sql (postgres)
-- why:        an operation that has booked an open payment succeeded, and was in no list (I17).
-- lock:       none on tables; it replaces a function.
-- compatible: yes, the previous release gives no verdict `open`, and shows such an entry without its explanation.

-- Lists the signals and open payments that a success leaves, and takes them off the list at its undo. operation_ended does this for a
-- rejection.
create or replace function :schema.operation_left_signals() returns trigger
language plpgsql as $$
begin
  if new.state = 'succeeded' and old.state <> 'succeeded' then
    insert into :schema.unaccounted (operation_id, name, provider_key, begun_at, scope, applied, cause)
      select new.id, name, coalesce(provider_key, new.id || '/' || name), new.created_at, new.scope, true, verdict
      from :schema.step where operation_id = new.id and verdict in ('signal', 'open')
      on conflict do nothing;
    if exists (select from :schema.unaccounted where operation_id = new.id and begun_at = new.created_at) then
      update :schema.operation set payload = old.payload where id = new.id;
    end if;
  elsif new.expires_at = 'infinity' and old.expires_at < 'infinity' then
    delete from :schema.unaccounted where operation_id = new.id and begun_at = new.created_at and cause in ('signal', 'open');
  end if;
  return null;
end
$$;
