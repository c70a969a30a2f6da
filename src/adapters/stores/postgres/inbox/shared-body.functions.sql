-- Shared bodies: the waiting rows of a large event name one row of inbox_body.
--
-- Triggers copy and delete the body, so every statement that moves or deletes a waiting row keeps it right.
-- Statements reach the table only through these functions, and only for rows that name it. So a consumer's role needs no right on it.

-- The start of the transport of such a row: the mark of src/domain/stored/shared-body-mark.ts, and the id of the body. That id is
-- there too because a copy of the row in inbox_quarantine has no `body_id`.
create or replace function :schema.inbox_body_mark(p_id uuid)
  returns text
  language sql
  immutable
as $function$
  select 'encrypted:AQtuZWVkcy0wLjcuMA==#' || p_id::text
$function$;

-- p_named has the `body_id` of each row that the caller's statement has inserted.
create or replace function :schema.inbox_keep_bodies(p_ids uuid[], p_bodies bytea[], p_named uuid[])
  returns boolean
  language plpgsql
as $function$
begin
  insert into :schema.inbox_body as kept (id, waiting, body)
  select id, named.waiting, given.body
  from unnest(p_ids, p_bodies) as given(id, body)
  join (select id, pg_catalog.count(*) as waiting from pg_catalog.unnest(p_named) as id group by id) named using (id)
  on conflict (id) do update set waiting = kept.waiting + excluded.waiting;
  return true;
end
$function$;

-- `octet_length` of its result does not read the body.
create or replace function :schema.inbox_shared_body(p_id uuid)
  returns bytea
  language plpgsql
  stable strict
  set enable_seqscan to 'off'
as $function$
begin
  return (select body from :schema.inbox_body where id = p_id);
end
$function$;

-- The row with its body and its own transport. If the body was deleted by hand, the mark stays, so no handler gets the row.
create or replace function :schema.inbox_whole(p_row :schema.inbox_waiting)
  returns :schema.inbox_waiting
  language plpgsql
  stable
as $function$
declare
  v_body bytea := :schema.inbox_shared_body(p_row.body_id);
begin
  if v_body is not null then
    p_row.body := v_body;
    p_row.transport := pg_catalog.substr(p_row.transport, pg_catalog.length(:schema.inbox_body_mark(p_row.body_id)) + 1);
  end if;
  return p_row;
end
$function$;

-- Gives rows a copy, before a transaction above READ COMMITTED deletes them. That one would fail if another listener had counted
-- the body down since its start. The order is that of inbox_seal_sharing.
create or replace function :schema.inbox_own_bodies(p_ids uuid[])
  returns void
  language plpgsql
  set enable_seqscan to 'off'
as $function$
declare
  v_id uuid;
begin
  for v_id in select id from :schema.inbox_waiting where id = any(p_ids) and body_id is not null order by body_id loop
    update :schema.inbox_waiting waiting
    set (transport, body, body_id) = (select transport, body, null::uuid from :schema.inbox_whole(waiting))
    where id = v_id;
  end loop;
end
$function$;

-- A quarantined message gets a copy, so its redrive, discard, undo and erasure know nothing of shared bodies.
create or replace function :schema.inbox_copy_body()
  returns trigger
  language plpgsql
as $function$
declare
  v_row :schema.inbox_waiting;
begin
  v_row.body_id := pg_catalog.substring(new.transport, '^encrypted:[^#]*#([-0-9a-f]{36})');
  v_row.transport := new.transport;
  v_row.body := new.body;
  v_row := :schema.inbox_whole(v_row);
  new.transport := v_row.transport;
  new.body := v_row.body;
  return new;
end
$function$;

create or replace function :schema.inbox_leave_body()
  returns trigger
  language plpgsql
  set enable_seqscan to 'off'
as $function$
declare
  v_waiting integer;
begin
  update :schema.inbox_body set waiting = waiting - 1 where id = old.body_id returning waiting into v_waiting;
  if v_waiting = 0 then
    delete from :schema.inbox_body where id = old.body_id;
  end if;
  return null;
end
$function$;

-- inbox_leave_body is deferred, so the body is locked only within COMMIT, and a frozen process cannot hold up other listeners.
do $trigger$
begin
  if not exists (select from pg_catalog.pg_trigger where tgrelid = ':schema.inbox_quarantine'::regclass and tgname = 'inbox_copy_body') then
    create constraint trigger inbox_leave_body after delete or update of body_id on :schema.inbox_waiting
      deferrable initially deferred for each row when (old.body_id is not null) execute function :schema.inbox_leave_body();
    create trigger inbox_copy_body before insert on :schema.inbox_quarantine
      for each row when (pg_catalog.octet_length(new.body) = 0) execute function :schema.inbox_copy_body();
  end if;
end
$trigger$;
