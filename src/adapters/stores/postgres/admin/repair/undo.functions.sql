-- Undoing an operator's act.

-- Undoes the newest act of this kind on p_subject. Without an actor it only gives the answer.
create or replace function :schema.undo_act(p_act text, p_subject text, p_within_ms bigint,
    p_actor text, p_reason text)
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
  if p_act = 'effect.account' then
    perform from :schema.unaccounted where provider_key = p_subject and accounted_at > v_since for update;
    v_answer := case when found then 'undone' else 'notFound' end;
    update :schema.unaccounted set accounted_at = null where provider_key = p_subject and accounted_at > v_since and not v_dry;
  else
    select * into v_undo from :schema.undo
      where subject = p_subject and act = p_act and at > v_since order by seq desc limit 1 for update;
    v_answer := case
      when not found then 'notFound'
      when p_act like 'outbox.%' then :schema.undo_outbox(v_undo, v_dry)
      when p_act like 'inbox.%' then :schema.undo_inbox(v_undo, v_dry)
      else :schema.undo_operation(v_undo, v_dry)
    end;
  end if;
  if v_answer = 'undone' and not v_dry then
    delete from :schema.undo where subject = p_subject and act = p_act and seq = v_undo.seq;
    insert into :schema.audit (actor, act, subject, reason) values (p_actor, p_act || '.undo', p_subject, p_reason);
  end if;
  return v_answer;
end
$function$;

-- The columns of an operation that acts change. p_event is the act's entry in the history.
create or replace function :schema.undo_state(p_job :schema.operation, p_event bigint)
  returns jsonb
  language sql
  stable
as $function$
  select pg_catalog.jsonb_build_object('event', p_event, 'job', pg_catalog.jsonb_build_object(
    'id', p_job.id, 'token', p_job.token, 'fence', p_job.fence, 'state', p_job.state, 'claims', p_job.claims,
    'failures', p_job.failures, 'reason', p_job.reason, 'due_at', p_job.due_at))
$function$;

-- Restores an operation, with the evidence and the hash of the result. Like undo_inbox and undo_outbox, it answers undone,
-- or the obstacle (src/contracts/store/admin/repair.ts).
create or replace function :schema.undo_operation(p_undo :schema.undo, p_dry boolean)
  returns text
  language plpgsql
as $function$
declare
  v_former :schema.operation := pg_catalog.jsonb_populate_record(null:: :schema.operation, p_undo.former -> 'job');
  v_step :schema.step := pg_catalog.jsonb_populate_record(null:: :schema.step, p_undo.former -> 'step');
  v_job :schema.operation;
  v_later bigint;
  v_listed boolean;
begin
  select * into v_job from :schema.operation
    where id = v_former.id and expires_at > pg_catalog.clock_timestamp() for no key update;
  -- Acts are undone newest first, so each entry `undone` cancels one later act.
  select pg_catalog.sum(case when event = 'undone' then -1 else 1 end), pg_catalog.bool_or(event = 'unaccounted')
    into v_later, v_listed
    from :schema.job_event where operation_id = v_job.id and seq > (p_undo.former ->> 'event')::bigint;
  if v_job.id is null or v_job.fence <> v_former.fence or (p_undo.former ->> 'held')::boolean then
    return 'attempted';
  elsif v_job.state in ('succeeded', 'rejected') then
    return 'outcomeRead';
  elsif v_listed or (p_undo.former ->> 'listed')::boolean then
    return 'callListed';
  elsif v_later > 0 or v_job.token <> coalesce((p_undo.former ->> 'token')::uuid, v_former.token) then
    return 'changed';
  elsif p_dry then
    return 'undone';
  end if;
  if p_undo.act = 'operation.finish' then
    v_job.kind := p_undo.former ->> 'kind';
    v_job.payload := p_undo.former ->> 'payload';
  end if;
  -- A proof may have made the former state due while the operation had a finishing job. Without a kind nothing is due.
  update :schema.operation set token = v_former.token, state = v_former.state, claims = v_former.claims,
      failures = v_former.failures, reason = v_former.reason, kind = v_job.kind, payload = v_job.payload,
      due_at = case when v_job.kind is not null then v_former.due_at end,
      not_applied = null, outcome_version = 0, outcome = null, expires_at = 'infinity'
    where id = v_job.id;
  update :schema.step set state = v_step.state, result = v_step.result, result_version = v_step.result_version,
      looks = v_step.looks, provider_key = v_step.provider_key, unknown_since = v_step.unknown_since, evidence = v_step.evidence,
      id_hash = v_step.id_hash
    where operation_id = v_job.id and name = v_step.name;
  -- Separately, because the trigger step_keep_key overwrites the column when the key changes.
  update :schema.step set former_keys = v_step.former_keys where operation_id = v_job.id and name = v_step.name;
  insert into :schema.job_event (operation_id, fence, event, detail) values (v_job.id, v_job.fence, 'undone', p_undo.act);
  return 'undone';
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
    select body, transport into v_row.body, v_row.transport from :schema.inbox_waiting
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
  if not p_dry then
    delete from :schema.inbox_waiting where id = v_row.mark_id and p_undo.act = 'inbox.redrive';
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
