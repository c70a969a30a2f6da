-- 0018_undo_guards.sql (postgres)
-- why:        undo could restore a discarded message after newer ones of its key were published. An earlier release could
--             overwrite a provisional outcome. A role that got its rights before 0016 could not store a webhook's proof.
-- lock:       none on tables; catalog only.
-- compatible: yes, the functions keep their arguments and answers.

-- Reads the history, because job_resolve has already overwritten the operation's row when the trigger runs.
create or replace function :schema.provisional_keep() returns trigger language plpgsql as $keep$
begin
  if (select event = 'resolved' and detail in ('succeeded', 'rejected', 'notApplied') from :schema.job_event
      where operation_id = new.operation_id and event <> 'unaccounted' order by seq desc limit 1) then
    raise exception 'an operator has resolved this operation with a newer release of effectively-once' using errcode = 'EO013';
  end if;
  return new;
end
$keep$;

create or replace function :schema.undo_outbox(p_undo :schema.undo, p_dry boolean) returns text language plpgsql volatile as $undo$
declare
  v_row :schema.outbox_quarantine := pg_catalog.jsonb_populate_record(null:: :schema.outbox_quarantine, p_undo.former);
  v_follower bigint := p_undo.former ->> 'follower';
  v_fence bigint;
begin
  select fence into v_fence from :schema.outbox_lane where lane = v_row.lane for update;
  -- A relay reads without a lock, so any relay that has owned the lane since the act may have sent the message.
  if p_undo.act = 'outbox.redrive' and v_fence is distinct from (p_undo.former ->> 'idleFence')::bigint then
    return 'relayed';
  elsif v_follower is not null
    and not exists (select from :schema.outbox_parked where lane = v_row.lane and seq = v_follower and next_at is null) then
    return 'overtaken';
  elsif p_undo.act = 'outbox.discard' and v_row.stops_key and v_row.ordering_key is not null and v_follower is null
    and v_fence is distinct from (p_undo.former ->> 'idleFence')::bigint then
    -- No waiting message kept the key stopped, and published messages may leave no trace.
    return 'overtaken';
  elsif p_dry then
    return 'undone';
  end if;
  if p_undo.act = 'outbox.redrive' then
    with pending as (
      delete from :schema.outbox where lane = v_row.lane and seq = v_row.seq returning payload, headers
    ), parked as (
      delete from :schema.outbox_parked where lane = v_row.lane and seq = v_row.seq returning payload, headers
    )
    select payload, headers into strict v_row.payload, v_row.headers from (table pending union all table parked) either;
  end if;
  insert into :schema.outbox_quarantine select (v_row).*;
  return 'undone';
end
$undo$;

-- The table holds copies from these three, so a role gets only the rights that it has on all of them.
do $grant$
declare
  v_grant record;
begin
  for v_grant in
    select a.privilege_type, case when a.grantee = 0 then 'public' else a.grantee::regrole::text end as who
      from pg_catalog.pg_class as c, pg_catalog.aclexplode(c.relacl) as a
      where c.oid in (':schema.step'::regclass, ':schema.outbox_quarantine'::regclass, ':schema.inbox_quarantine'::regclass)
      group by a.privilege_type, a.grantee
      having pg_catalog.count(distinct c.oid) = 3
  loop
    execute 'grant ' || v_grant.privilege_type || ' on :schema.undo to ' || v_grant.who;
  end loop;
end
$grant$;
