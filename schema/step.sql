-- Written by `npm run schema` from sql/postgres. To change it, add a migration.

-- From 0005_job.sql
create type :schema.step_state as enum ('intended', 'done', 'refused', 'unknown');

-- From 0005_job.sql
create type :schema.step_type as enum ('transaction', 'effect', 'memo');

-- From 0005_job.sql
create table :schema.step (
  -- Steps go with their operation, so a key that is used again never meets the steps of its former life.
  operation_id uuid not null,
  name text not null,
  -- Place in the order in which the handler started its steps.
  "position" integer not null,
  type :schema.step_type not null,
  state :schema.step_state not null,
  result_version smallint not null,
  -- JSON text; null when there is none.
  result text,
  -- Fence of the owner that wrote it last.
  fence bigint not null,
  created_at timestamptz not null default clock_timestamp() + '00:00:00.000001'::interval,
  -- From here on effects only. The request is sent as it stands here on every attempt (I10).
  delivery text,
  request text,
  request_hash text,
  provider_key text,
  key_generation smallint,
  attempts smallint,
  looks smallint,
  first_attempt_at timestamptz,
  last_attempt_at timestamptz,
  unknown_since timestamptz,
  -- Keys that were sent to the provider before provider_key.
  former_keys text[],
  -- The attempt whose call gave the result. Null: reconcile, a webhook or a person has told it, or the previous release wrote it.
  answered_attempt smallint,
  -- JSON without data of users (src/domain/effect/repair-evidence.ts).
  evidence text,
  -- The option `facts` of an effect, for a comparison with a statement (R51): JSON text, encrypted like the request.
  facts text,
  -- A person has accepted that the statement has this many rows for the call.
  accounted_rows smallint,
  links text,
  -- `settled`, or the cause for which a rejection leaves the step (src/contracts/store/effect/uncompensated-steps.ts). Null: no owner has judged it.
  verdict text,
  -- true: an operator has allowed its operation to continue although the code has another request for this call.
  may_change boolean,
  -- Of `facts.reference` (src/contracts/store/rules/call-hashes.ts). 0: there is none. Null with facts: an earlier release stored them.
  reference_hash bigint,
  -- The same for the provider's id in the result of a call.
  id_hash bigint,
  -- The hashes of the ids whose proofs have listed this call. They are on the step, so that erasure and purge remove them.
  extra_hashes bigint[],
  constraint step_pkey primary key (operation_id, name),
  constraint step_operation_id_fkey foreign key (operation_id) references :schema.operation(id) on delete cascade
);

-- From indexes/step_called.sql
-- why:      reads the calls of one effect in a period. No other statement has this condition, so none takes it for the primary key.
create index step_called on :schema.step (name, last_attempt_at, operation_id) where key_generation is not null;

-- From indexes/step_called_again.sql
-- why:      finds the few calls that began in a period and were repeated after it, without reading all later ones.
create index step_called_again on :schema.step (name, last_attempt_at, operation_id) where attempts > 1;

-- From 0010_unaccounted.sql
create index step_former_keys on :schema.step using gin (former_keys) where former_keys is not null;

-- From 0005_job.sql
-- A webhook names an effect by the key that the provider was given.
create index step_provider_key on :schema.step (provider_key) where provider_key is not null;

-- From indexes/step_reference.sql
-- why:      finds a call by its reference. Null is included, so that a search notices the calls of earlier releases.
create index step_reference on :schema.step (reference_hash, created_at) where facts is not null and reference_hash is distinct from 0;

-- From indexes/step_result_id.sql
-- why:      finds a call by the id in its result. Null is included, so that a search notices the results of earlier releases.
create index step_result_id on :schema.step (id_hash, created_at) where delivery is not null and result is not null and id_hash is distinct from 0;

-- From 0056_restore.sql
-- Deferred, because the events are stored after their step.
create constraint trigger step_doubt_events after insert on :schema.step deferrable initially deferred for each row when (new.links is not null) execute function :schema.step_doubt_events();

-- From 0043_call_hashes.sql
create trigger step_erase_facts before update of request_hash on :schema.step for each row when (new.request_hash = ''::text) execute function :schema.step_erase_facts();

-- From 0010_unaccounted.sql
-- A key without a first attempt was never sent.
create trigger step_keep_key before update of provider_key on :schema.step for each row when (old.provider_key <> new.provider_key and old.first_attempt_at is not null) execute function :schema.step_keep_key();

-- From 0010_unaccounted.sql
-- What has happened at a provider, or may have, without an outcome that accounts for it. No foreign key: it waits for a person
-- also when its operation is past its retention.
create table :schema.unaccounted (
  operation_id uuid not null,
  name text not null,
  provider_key text not null,
  -- When the effect began: a key of ours can have several lives.
  begun_at timestamptz not null,
  scope text not null,
  -- false: it may have happened.
  applied boolean not null,
  found_at timestamptz not null default clock_timestamp(),
  -- When a person has accounted for it, or it was proven that it has not happened.
  accounted_at timestamptz,
  -- Null: the call happened in addition to the recorded one. With a cause, begun_at is the start of the operation, so that neither a
  -- proof nor a comparison takes the row for an extra call.
  cause text,
  constraint unaccounted_pkey primary key (operation_id, name, provider_key, begun_at)
);

-- From indexes/unaccounted_key.sql
-- why:      `account` finds its call by this key, and a bulk act would otherwise read the whole list for each call.
create index unaccounted_key on :schema.unaccounted (provider_key);

-- From 0010_unaccounted.sql
create index unaccounted_open on :schema.unaccounted (found_at) where accounted_at is null;

-- From 0010_unaccounted.sql
-- A person has accounted for what has happened with this key. Answers accounted, notFound.
create or replace function :schema.effect_account(p_provider_key text, p_actor text, p_reason text)
  returns text
  language plpgsql
  set lock_timeout to '2s'
as $function$
declare
  v_subject text;
begin
  if pg_catalog.current_setting('transaction_read_only') = 'on' then
    raise exception 'read-only' using errcode = 'EO005';
  end if;
  with accounted as (
    update :schema.unaccounted set accounted_at = pg_catalog.clock_timestamp()
      where provider_key = p_provider_key and accounted_at is null returning operation_id || '/' || name as subject
  )
  select pg_catalog.min(subject) into v_subject from accounted;
  if v_subject is null then
    return 'notFound';
  end if;
  insert into :schema.audit (actor, act, subject, reason, detail)
    values (p_actor, 'effect.account', v_subject, p_reason,
      pg_catalog.json_build_object('providerKey', p_provider_key)::text);
  return 'accounted';
end
$function$;

-- From 0011_late_answer.sql
-- Attaches the answer to one call, whoever owns the operation by now. Answers as effect_resolve.
-- OLDER RELEASES ONLY: this release does not call it.
create or replace function :schema.effect_answer(p_id uuid, p_name text, p_request_hash text,
    p_provider_key text, p_attempt integer, p_age_ms bigint, p_result text, p_result_version integer,
    p_actor text, p_reason text)
  returns text
  language plpgsql
  set lock_timeout to '2s'
as $function$
declare
  v_job :schema.operation;
  v_step :schema.step;
  v_answer text;
begin
  if pg_catalog.current_setting('transaction_read_only') = 'on' then
    raise exception 'read-only' using errcode = 'EO005';
  end if;
  -- One that began after the call is a new life of the key.
  select * into v_job from :schema.operation
    where id = p_id and created_at <= pg_catalog.clock_timestamp() - p_age_ms * interval '1 millisecond'
    for no key update;
  if not found then
    return 'notFound';
  end if;
  select * into v_step from :schema.step
    where operation_id = p_id and name = p_name and request_hash = p_request_hash for update;
  if not found then
    return 'notFound';
  end if;
  -- Only a key that the provider knows makes two calls one effect. Here the stored result is another call's.
  if v_step.delivery <> 'keyed' and v_step.provider_key = p_provider_key and v_step.state = 'done'
    and coalesce(v_step.answered_attempt <> p_attempt, v_step.attempts > p_attempt) then
    -- What was found by asking may be this call's own.
    return :schema.effect_unaccounted(
      v_job, v_step, p_provider_key, v_step.answered_attempt is not null, p_actor, p_reason);
  end if;
  v_answer := :schema.effect_resolve(
    null, null, p_provider_key, 'done', p_result, p_result_version, p_actor, p_reason);
  if v_answer = 'resolved' then
    update :schema.step set answered_attempt = p_attempt where operation_id = p_id and name = p_name;
    -- No further attempt starts; a later one that was begun may have been applied as well.
    if v_step.delivery <> 'keyed' and v_step.provider_key = p_provider_key and v_step.attempts > p_attempt
      and (v_step.state = 'unknown' or v_step.state = 'intended' and v_step.looks < 32767) then
      perform :schema.effect_unaccounted(v_job, v_step, p_provider_key, false, p_actor, p_reason);
    end if;
  end if;
  return v_answer;
end
$function$;

-- From 0051_extra_hashes.sql
-- Notes that a call with p_key was applied, or may have been. Answers unaccounted, or decided when that is accounted for.
-- A known call is listed again if it has become certain, or if p_id_hash is new. The caller has locked the step.
create or replace function :schema.effect_list(p_job :schema.operation,
    p_step :schema.step, p_key text, p_applied boolean, p_id_hash bigint, p_actor text,
    p_reason text)
  returns text
  language plpgsql
as $function$
declare
  v_has_new_id boolean := p_id_hash is not null and pg_catalog.array_position(p_step.extra_hashes, p_id_hash) is null;
begin
  if v_has_new_id then
    update :schema.step set extra_hashes = extra_hashes || p_id_hash where operation_id = p_job.id and name = p_step.name;
  end if;
  insert into :schema.unaccounted as u (operation_id, name, provider_key, begun_at, scope, applied)
    values (p_job.id, p_step.name, p_key, p_step.created_at, p_job.scope, p_applied)
    on conflict on constraint unaccounted_pkey do update
      set applied = excluded.applied or (u.applied and u.accounted_at is null), accounted_at = null,
        found_at = case when u.accounted_at is null then u.found_at else excluded.found_at end
      where v_has_new_id or (excluded.applied and not u.applied);
  if found then
    insert into :schema.job_event (operation_id, fence, event, detail)
      values (p_job.id, p_job.fence, 'unaccounted', p_step.name);
    insert into :schema.audit (actor, act, subject, reason, detail)
      values (p_actor, 'effect.unaccounted', p_job.id || '/' || p_step.name, p_reason, pg_catalog.json_build_object(
        'providerKey', p_key, 'applied', p_applied, 'effect', p_step.state, 'operation', p_job.state)::text);
    return 'unaccounted';
  end if;
  return (select case when accounted_at is null then 'unaccounted' else 'decided' end from :schema.unaccounted
    where operation_id = p_job.id and name = p_step.name and provider_key = p_key and begun_at = p_step.created_at);
end
$function$;

-- From 0010_unaccounted.sql
-- Attaches a proven result to an effect, named by operation and name, or by the key that its provider was given.
-- p_state: done, refused, notApplied. Answers resolved, decided, unaccounted, notFound, busy.
-- The operation's row is locked first, as by every statement that changes a step: the owner's own change waits, and then
-- finds the effect decided.
-- OLDER RELEASES ONLY: this release does not call it.
create or replace function :schema.effect_resolve(p_id uuid, p_name text, p_provider_key text,
    p_state text, p_result text, p_result_version integer, p_actor text, p_reason text)
  returns text
  language plpgsql
  set lock_timeout to '2s'
as $function$
declare
  v_id uuid := p_id;
  v_name text := p_name;
  v_job :schema.operation;
  v_step :schema.step;
  v_key text;
  v_former boolean;
  v_held boolean;
begin
  if pg_catalog.current_setting('transaction_read_only') = 'on' then
    raise exception 'read-only' using errcode = 'EO005';
  end if;
  if p_provider_key is not null then
    select operation_id, name into v_id, v_name from :schema.step
      where provider_key = p_provider_key order by created_at desc limit 1;
    if not found then
      select operation_id, name into v_id, v_name from :schema.step
        where former_keys @> array[p_provider_key] order by created_at desc limit 1;
    end if;
  end if;
  select * into v_job from :schema.operation where id = v_id for no key update;
  if not found then
    return 'notFound';
  end if;
  select * into v_step from :schema.step
    where operation_id = v_id and name = v_name and delivery is not null for update;
  if not found then
    return 'notFound';
  end if;
  v_key := coalesce(p_provider_key, v_step.provider_key);
  v_former := v_key <> v_step.provider_key;
  if p_state = 'done' then
    -- It has happened, and the answer that is there speaks of another call, or says that there was none.
    if v_step.state = 'refused' or v_step.state = 'done' and v_former
      or v_step.state <> 'done' and (v_job.state = 'rejected' or v_job.state = 'succeeded' and v_former) then
      return :schema.effect_unaccounted(v_job, v_step, v_key, true, p_actor, p_reason);
    end if;
  elsif v_former then
    -- The key was given up because nothing had happened with it. A later doubt about it ends here.
    update :schema.unaccounted set accounted_at = pg_catalog.clock_timestamp()
      where operation_id = v_id and name = v_name and provider_key = v_key and begun_at = v_step.created_at
        and not applied and accounted_at is null;
    if not found then
      return 'decided';
    end if;
    insert into :schema.audit (actor, act, subject, reason, detail)
      values (p_actor, 'effect.resolve', v_id || '/' || v_name, p_reason, pg_catalog.json_build_object(
        'proof', p_state, 'providerKey', v_key)::text);
    return 'resolved';
  end if;
  -- What is done without a result (0) can still be given one.
  if v_step.state = 'refused' or v_job.state in ('succeeded', 'rejected')
    or v_step.state = 'done' and (v_step.result_version <> 0 or p_state <> 'done') then
    return 'decided';
  end if;
  v_held := coalesce(v_job.lease_until > pg_catalog.clock_timestamp(), false);
  if p_state = 'notApplied' then
    if v_held then
      return 'busy';
    end if;
    update :schema.step set state = 'intended', looks = 32767, unknown_since = null
      where operation_id = v_id and name = v_name;
  else
    -- The call with the present key may be on its way, or have been applied as well.
    if v_former and v_step.first_attempt_at is not null and (v_step.state = 'unknown' or v_step.looks < 32767) then
      perform :schema.effect_unaccounted(v_job, v_step, v_step.provider_key, false, p_actor, p_reason);
    end if;
    -- From here on the key is the one that the answer belongs to.
    update :schema.step set state = p_state:: :schema.step_state, result = p_result,
        result_version = p_result_version, unknown_since = null, provider_key = v_key
      where operation_id = v_id and name = v_name;
  end if;
  if v_held then
    update :schema.operation set resolved = true where id = v_id;
  elsif v_job.state <> 'parked' then
    update :schema.operation set state = 'processing', lease_until = null,
        due_at = case when kind is not null then pg_catalog.clock_timestamp() end
      where id = v_id;
  end if;
  insert into :schema.job_event (operation_id, fence, event, detail)
    values (v_id, v_job.fence, 'resolved', v_name || ': ' || p_state);
  insert into :schema.audit (actor, act, subject, reason, detail)
    values (p_actor, 'effect.resolve', v_id || '/' || v_name, p_reason, pg_catalog.json_build_object(
      'proof', p_state, 'effect', v_step.state, 'attempts', v_step.attempts, 'operation', v_job.state)::text);
  return 'resolved';
end
$function$;

-- From 0051_extra_hashes.sql
-- Notes that a call with p_key was applied, or may have been. Answers unaccounted, or decided when that is accounted for.
-- OLDER RELEASES ONLY: this release does not call it.
create or replace function :schema.effect_unaccounted(p_job :schema.operation,
    p_step :schema.step, p_key text, p_applied boolean, p_actor text, p_reason text)
  returns text
  language plpgsql
as $function$
begin
  return :schema.effect_list(p_job, p_step, p_key, p_applied, null, p_actor, p_reason);
end
$function$;

-- From 0039_provider.sql
-- Follows job_cancel, which has locked the row, and passes its answer on. Makes the handler's keyed calls in doubt unknown.
-- A function, because it needs a snapshot from after that lock.
create or replace function :schema.effect_withhold(p_id uuid, p_answer text, p_withholds boolean,
    p_dry boolean, p_actor text, p_reason text)
  returns text
  language plpgsql
as $function$
begin
  if not p_withholds or p_dry or p_answer not in ('cancelling', 'needsRetry') then
    return p_answer;
  end if;
  -- A repeated cancel revokes no lease, and the owner has read its steps.
  if exists (select from :schema.operation where id = p_id and lease_until > pg_catalog.clock_timestamp()) then
    return 'busy';
  end if;
  with withheld as (
    update :schema.step set state = 'unknown', unknown_since = coalesce(unknown_since, pg_catalog.clock_timestamp())
    where operation_id = p_id and position < 1000 and delivery = 'keyed' and state = 'intended' and looks < 32767
    returning name
  )
  insert into :schema.audit (actor, act, subject, reason)
    select p_actor, 'effect.withhold', p_id || '/' || name, p_reason from withheld where p_actor is not null;
  return p_answer;
end
$function$;

-- From 0062_same_events.sql
-- The events of a step in doubt may have been handled, perhaps under other ids. Its links name only the first ones.
create or replace function :schema.step_doubt_events()
  returns trigger
  language plpgsql
  set enable_seqscan to 'off'
  set jit to 'off'
as $function$
declare
  v_lost record;
  v_same uuid[] := '{}';
begin
  if not exists (select from :schema.doubt where id = :schema.doubt_id(new.operation_id::text)) then
    return null;
  end if;
  select * into v_lost from :schema.doubt_of(new.operation_id);
  if not found then
    return null;
  end if;
  -- In the window, this job may have been one of a whole batch, whose events have random ids.
  if not v_lost.r_had_other_id and new.name <> 'batch' then
    v_same := :schema.doubt_same_events(new.operation_id, v_lost.r_from_ms, v_lost.r_to_ms);
  end if;
  perform :schema.doubt_add(pg_catalog.to_json(added.id)::text, v_lost.r_from_ms, v_lost.r_to_ms, added.id::uuid <> all(v_same))
    from (
      select link ->> 0 from pg_catalog.json_array_elements(new.links::json -> 1) link
      union
      select id::text from :schema.outbox
        where (new.links::json ->> 2)::integer > 0 and created_at >= pg_catalog.now()
          and pg_catalog.left(id::text, 4) = pg_catalog.left(new.operation_id::text, 4)
    ) added (id);
  return null;
end
$function$;

-- From 0051_extra_hashes.sql
-- Removes the facts and the hashes when an erasure empties request_hash. The erasure of an older release does not know them,
-- and a later one skips what is erased.
create or replace function :schema.step_erase_facts()
  returns trigger
  language plpgsql
as $function$
begin
  new.facts := null;
  new.reference_hash := null;
  new.id_hash := null;
  new.extra_hashes := null;
  return new;
end
$function$;

-- From 0005_job.sql
-- Opens a step's transaction for the owner of a live lease, and returns the transaction's id. It takes no lock: the
-- heartbeat goes on while the step works. The statement that stores the step compares the fence again and holds the
-- operation's row until COMMIT.
--   EO008  the lease is not ours any more          EO005, EO007  as in open
create or replace function :schema.step_gate(p_id uuid, p_token uuid, p_fence bigint, p_timeout_ms text)
  returns text
  language plpgsql
as $function$
declare
  v_xid text := :schema.open(p_timeout_ms);
begin
  perform from :schema.operation
    where id = p_id and token = p_token and fence = p_fence and state = 'processing'
      and lease_until > pg_catalog.clock_timestamp();
  if not found then
    raise exception 'lease lost' using errcode = 'EO008';
  end if;
  return v_xid;
end
$function$;

-- From 0010_unaccounted.sql
create or replace function :schema.step_keep_key()
  returns trigger
  language plpgsql
as $function$
begin
  new.former_keys := pg_catalog.array_append(old.former_keys, old.provider_key);
  return new;
end
$function$;

-- From 0005_job.sql
-- Seals a step's transaction, right before the step is stored: the lease must still be ours, and the row is kept from
-- takeovers until COMMIT. Waits for nothing but single statements of ours (a renewal, a release), which wait for nobody.
-- p_xid null: nothing ran in it so far, so nobody can have ended it.
--   EO004  it is not the transaction that opened          EO008  the lease is not ours any more
create or replace function :schema.step_seal(p_id uuid, p_token uuid, p_fence bigint, p_xid text)
  returns void
  language plpgsql
as $function$
begin
  if p_xid is not null and pg_catalog.pg_current_xact_id_if_assigned() is distinct from p_xid::xid8 then
    raise exception 'transaction ended' using errcode = 'EO004';
  end if;
  perform from :schema.operation
    where id = p_id and token = p_token and fence = p_fence and state = 'processing'
      and lease_until > pg_catalog.clock_timestamp()
    for share;
  if not found then
    raise exception 'lease lost' using errcode = 'EO008';
  end if;
end
$function$;
