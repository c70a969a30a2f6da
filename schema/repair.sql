-- Written by `npm run schema` from sql/postgres. To change it, add a migration.

-- From 0002_outbox.sql
-- Acts of operators, written in the transaction of the act (I16).
create table :schema.audit (
  seq bigint not null generated always as identity,
  at timestamptz not null default clock_timestamp(),
  actor text not null,
  act text not null,
  subject text not null,
  reason text not null,
  -- JSON: what was there before.
  detail text not null default '{}'::text,
  -- The role that had logged in, whatever `actor` says. Null: written before this file.
  db_user name,
  constraint audit_pkey primary key (seq)
);

-- From 0017_inspection.sql
-- The subject of an act on an operation begins with its id.
create index audit_subject on :schema.audit ("left"(subject, 36));

-- From 0013_audit.sql
create trigger audit_keep before delete or update or truncate on :schema.audit for each statement execute function :schema.audit_refuse();
alter table :schema.audit enable always trigger audit_keep;

-- From 0013_audit.sql
create trigger audit_sign before insert on :schema.audit for each row execute function :schema.audit_sign();

-- From 0016_undo.sql
-- The state before an act. Purge removes old rows. No foreign key, which would slow the removal of every operation.
create table :schema.undo (
  seq bigint not null generated always as identity,
  at timestamptz not null default clock_timestamp(),
  act text not null,
  subject text not null,
  former jsonb not null,
  constraint undo_pkey primary key (subject, act, seq)
);

-- From 0016_undo.sql
create index undo_age on :schema.undo (at);

-- From 0021_moves.sql
-- A move empties the tables of its target first. A DELETE that can see no row removes none; TRUNCATE stays refused, because
-- it also removes rows that its snapshot does not show.
create or replace function :schema.audit_refuse()
  returns trigger
  language plpgsql
as $function$
begin
  if tg_op = 'DELETE' and not pg_catalog.row_security_active(tg_relid) and not exists (select from :schema.audit) then
    return null;
  end if;
  raise exception 'the audit of effectively-once is append-only: % is refused', tg_op using errcode = 'EO012';
end
$function$;

-- From 0013_audit.sql
create or replace function :schema.audit_sign()
  returns trigger
  language plpgsql
as $function$
begin
  new.db_user := session_user;
  new.at := pg_catalog.clock_timestamp();
  return new;
end
$function$;

-- From 0040_acts.sql
-- Changes with each claim, step, proof and act, and with the number of rows that a person has accepted for a call, but not
-- with the renewal of a lease. Null if there is no such operation.
create or replace function :schema.operation_version(p_id uuid)
  returns text
  language sql
  stable
as $function$
  select pg_catalog.left(pg_catalog.encode(pg_catalog.sha256(pg_catalog.convert_to(row(
    job.token, job.fence, job.state,
    (select pg_catalog.max(seq) from :schema.job_event where operation_id = p_id),
    array(select row(name, state, attempts, looks, key_generation, accounted_rows)::text
      from :schema.step where operation_id = p_id order by name)
  )::text, 'UTF8')), 'hex'), 12)
  from :schema.operation job
  where job.id = p_id
$function$;

-- From 0018_undo_guards.sql
-- A provisional outcome is stored in a parked row, which is marked by not_applied being true or false. No release returns
-- the outcome of a parked row. A reader has to commit the final state first, so the row's lock decides between it and undo.
-- This trigger stops earlier releases from redriving such a row, or storing a proof in it.
-- It reads the history, because job_resolve has already overwritten the operation's row when the trigger runs.
create or replace function :schema.provisional_keep()
  returns trigger
  language plpgsql
as $function$
begin
  if (select event = 'resolved' and detail in ('succeeded', 'rejected', 'notApplied') from :schema.job_event
      where operation_id = new.operation_id and event <> 'unaccounted' order by seq desc limit 1) then
    raise exception 'an operator has resolved this operation with a newer release of effectively-once' using errcode = 'EO013';
  end if;
  return new;
end
$function$;

-- From 0016_undo.sql
-- Answers like job_redrive, or needsRetry, alreadyDue.
create or replace function :schema.repair_redrive(p_id uuid, p_actor text, p_reason text)
  returns text
  language plpgsql
  set lock_timeout to '2s'
as $function$
declare
  v_job :schema.operation;
begin
  select * into v_job from :schema.operation where id = p_id and expires_at = 'infinity' for no key update;
  if not found then
    return 'notFound';
  elsif v_job.lease_until > pg_catalog.clock_timestamp() then
    return 'busy';
  elsif v_job.kind is null and v_job.state <> 'parked' then
    return 'needsRetry';
  elsif v_job.state = 'processing' and v_job.due_at <= pg_catalog.clock_timestamp() and v_job.claims = 0 and v_job.failures = 0 then
    return 'alreadyDue';
  end if;
  perform :schema.job_redrive(p_id, p_actor, p_reason);
  insert into :schema.undo (act, subject, former)
    select 'operation.redrive', p_id::text, :schema.undo_state(v_job, pg_catalog.max(seq))
    from :schema.job_event where operation_id = p_id;
  return 'redriven';
end
$function$;

-- From 0016_undo.sql
-- Answers like job_resolve, or openCall.
create or replace function :schema.repair_resolve(p_id uuid, p_token uuid, p_state :schema.operation_state,
    p_not_applied boolean, p_outcome_version integer, p_outcome text, p_retention_ms bigint, p_despite_calls boolean,
    p_final boolean, p_actor text, p_reason text)
  returns text
  language plpgsql
  set lock_timeout to '2s'
as $function$
declare
  v_job :schema.operation;
  v_answer text;
begin
  select * into v_job from :schema.operation
    where id = p_id and expires_at > pg_catalog.clock_timestamp() for no key update;
  if not found then
    return 'notFound';
  elsif v_job.expires_at < 'infinity' then
    return 'decided';
  elsif v_job.lease_until > pg_catalog.clock_timestamp() then
    return 'busy';
  elsif not p_despite_calls and exists (select from :schema.step where operation_id = p_id and delivery is not null
      and (state = 'unknown' or state = 'intended' and looks < 32767 or state = 'done' and result_version = 0)) then
    return 'openCall';
  end if;
  v_answer := :schema.job_resolve(
    p_id, p_token, p_state, p_not_applied, p_outcome_version, p_outcome, p_retention_ms, null, null, p_actor, p_reason);
  if v_answer = 'resolved' and not p_final then
    update :schema.operation set state = 'parked', not_applied = p_not_applied, payload = v_job.payload where id = p_id;
    insert into :schema.undo (act, subject, former)
      select 'operation.resolve', p_id::text,
        :schema.undo_state(v_job, pg_catalog.max(seq)) || pg_catalog.jsonb_build_object('token', p_token)
      from :schema.job_event where operation_id = p_id;
  end if;
  return v_answer;
end
$function$;

-- From 0032_evidence.sql
-- Locks the operation, and fails the calling statement like a held lock unless the operation has this version. A function,
-- because only a statement that begins behind the row's lock sees a step that was committing.
create or replace function :schema.require_version(p_id uuid, p_version text)
  returns boolean
  language plpgsql
  set lock_timeout to '2s'
as $function$
begin
  perform from :schema.operation where id = p_id for no key update;
  if :schema.operation_version(p_id) is distinct from p_version then
    raise exception 'the operation has changed' using errcode = 'lock_not_available';
  end if;
  return true;
end
$function$;

-- From 0016_undo.sql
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

-- From 0016_undo.sql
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

-- From 0043_call_hashes.sql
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

-- From 0018_undo_guards.sql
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

-- From 0016_undo.sql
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
