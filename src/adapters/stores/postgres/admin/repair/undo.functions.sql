-- Undoing an operator's act on a message.

-- Undoes the newest act of this kind on p_subject. Without an actor it only gives the answer.
create or replace function :schema.undo_message(p_act text, p_subject text, p_within_ms bigint, p_actor text, p_reason text)
  returns text
  language plpgsql
  set lock_timeout to '2s'
as $function$
declare
  v_since timestamptz := pg_catalog.clock_timestamp() - p_within_ms * interval '1 millisecond';
  v_dry boolean := p_actor is null;
  v_undo :schema.undo;
  v_answer text;
begin
  select * into v_undo from :schema.undo
    where subject = p_subject and act = p_act and at > v_since order by seq desc limit 1 for update;
  v_answer := case
    when not found then 'notFound'
    when p_act like 'outbox.%' then :schema.undo_outbox(v_undo, v_dry)
    else :schema.undo_inbox(v_undo, v_dry)
  end;
  if v_answer = 'undone' and not v_dry then
    delete from :schema.undo where subject = p_subject and act = p_act and seq = v_undo.seq;
    insert into :schema.audit (actor, act, subject, reason) values (p_actor, p_act || '.undo', p_subject, p_reason);
  end if;
  return v_answer;
end
$function$;

create or replace function :schema.undo_inbox(p_undo :schema.undo, p_dry boolean)
  returns text
  language plpgsql
as $function$
declare
  v_row :schema.inbox_quarantine := pg_catalog.jsonb_populate_record(null:: :schema.inbox_quarantine, p_undo.former);
begin
  if exists (select from :schema.inbox where id = v_row.mark_id and handled_at > p_undo.at) then
    return 'consumed';
  elsif p_undo.act = 'inbox.redrive' then
    select (:schema.inbox_whole(own)).body, (:schema.inbox_whole(own)).transport into v_row.body, v_row.transport
      from :schema.inbox_waiting own
      where id = v_row.mark_id and reason = 'redriven' and attempts = 0 and owner is null and created_at <= p_undo.at
      for update;
    if not found then
      return 'consumed';
    end if;
  elsif exists (select from :schema.inbox_waiting where id = v_row.mark_id and created_at > p_undo.at)
    or exists (select from :schema.inbox_quarantine where mark_id = v_row.mark_id and fingerprint = v_row.fingerprint
      and message_id is not null) then
    return 'consumed';
  elsif (p_undo.former ->> 'marked')::boolean then
    -- Without its mark, a redrive would apply the message a second time.
    perform from :schema.inbox where id = v_row.mark_id for share;
    if not found then
      return 'forgotten';
    end if;
  end if;
  if not p_dry and p_undo.act = 'inbox.redrive' then
    -- A row that is older than the entry has stopped its key, and does so again.
    update :schema.inbox_waiting set reason = 'quarantined', due_at = 'epoch', attempts = v_row.attempts
      where id = v_row.mark_id and created_at <= v_row.quarantined_at;
    delete from :schema.inbox_waiting where id = v_row.mark_id and reason = 'redriven';
  end if;
  if not p_dry then
    insert into :schema.inbox_quarantine overriding system value select (v_row).*;
  end if;
  return 'undone';
end
$function$;

create or replace function :schema.undo_outbox(p_undo :schema.undo, p_dry boolean)
  returns text
  language plpgsql
as $function$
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
$function$;
