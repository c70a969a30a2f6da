-- Written by `npm run schema` from sql/postgres. To change it, add a migration.

-- From 0001_operation.sql
create type :schema.operation_fingerprint_mode as enum ('canonical', 'raw', 'parsed');

-- From 0001_operation.sql
-- Enums and no check constraints: the server reads every check of a table anew for each INSERT, and three of them cost
-- as much as the row itself.
-- Transactions write 'succeeded' and 'rejected' only; the other states belong to leased operations (0005_job.sql).
create type :schema.operation_state as enum ('succeeded', 'rejected', 'processing', 'unknown', 'parked');

-- From 0001_operation.sql
create table :schema.operation (
  -- First 16 bytes of SHA-256 over length-prefixed scope and key: the only key column.
  id uuid not null,
  -- The attempt that wrote the row; an ambiguous COMMIT is decided by comparing it.
  token uuid not null,
  state :schema.operation_state not null,
  -- How the fingerprint was made: canonical, raw, parsed.
  fingerprint_mode :schema.operation_fingerprint_mode not null,
  -- Id of the secret when the fingerprint is keyed; null when it is a plain SHA-256.
  fingerprint_key text,
  fingerprint bytea not null,
  -- JSON list of the scope's parts, for listing and erasing by tenant.
  scope text not null,
  -- Format of outcome; readers know every earlier one.
  outcome_version smallint not null,
  -- JSON text (never jsonb, which refuses U+0000); null = the work returned nothing.
  outcome text,
  created_at timestamptz not null default clock_timestamp(),
  expires_at timestamptz not null,
  -- Envelope of headers and body, encrypted or not; its first byte is the version of its format.
  response bytea,
  -- From then on the response is not given out, whether or not it has been erased.
  response_expires_at timestamptz,
  -- Number of ownerships so far. Null for records of transactions. Unfinished rows never expire (expires_at infinity).
  fence bigint,
  -- Database time until which the owner can be silent; null when nobody holds it.
  lease_until timestamptz,
  -- When a worker may take it: the end of the lease, or of a backoff; null when no worker will. Always null for bare
  -- closures.
  due_at timestamptz,
  -- Claims whose end nobody has reported (I15), and attempts that reported a failure.
  claims smallint,
  failures smallint,
  -- The defined kind, the version of the code that started it and what its handler gets; null kind = a closure.
  kind text,
  kind_version integer,
  payload text,
  -- Why it waits or is parked.
  reason text,
  -- true: a person has proven that it was never applied.
  not_applied boolean,
  -- true: one of its effects was resolved while an owner worked. It is then due again when it is given back as unknown:
  -- the owner may have looked before the proof came.
  resolved boolean,
  -- The job before this one, which has to end first.
  behind uuid,
  -- Encrypted with a fingerprint secret; null without one (src/fingerprint/members/encrypted-digests.ts).
  member_digests bytea,
  -- `traceparent`, and after a space `tracestate`; null without a tracer.
  trace text,
  -- src/domain/transaction/links.ts has the formats. Each link is stored at both ends, so neither needs an index.
  links text,
  started_by text,
  -- Set while a rejected job is listed as refused: unread, read or half-done (src/contracts/store/effect/refused-work.ts).
  refused text,
  refused_at timestamptz,
  -- The run that a redrive has started for this refused job.
  rerun uuid,
  -- true: an attempt had called op.onRejected when it gave the job back.
  compensates boolean,
  -- The job that has replaced this one, which is cancelled only to find out whether it has a compensation.
  replaced_by text,
  -- Failed attempts that do not count towards failuresMax. Like waiting_since, it is void while failures is 0.
  excused integer,
  -- Since then each attempt has ended with a provider that was throttling or down.
  waiting_since timestamptz,
  -- The retention of a job's kind at its start, for an operator who ends the job. Null if an earlier release started it.
  retention_ms bigint,
  -- The memo that will end the wait in which the job was given back (src/contracts/store/job/signal.ts).
  waits_for text,
  -- The job waits while this equals due_at. So every claim, signal, cancel and outcome ends the wait, in every release.
  waits_until timestamptz,
  -- The number of signals that it has taken; null if none.
  signals smallint,
  -- The names of the signals that were answered with `ended` while the job was unfinished.
  late_signals text[],
  -- The job stands in the line of its scope while this equals due_at. So every write of due_at, in every release, moves it to line 0,
  -- where it waits for its time. Null if it was started without limit.perScope.
  lined_at timestamptz,
  causes text,
  parent uuid,
  parent_start_ms bigint,
  constraint operation_pkey primary key (id)
);

-- From 0005_job.sql
-- Each kind and version has a row of its own to wait in: jobs that no worker of this release knows are in nobody's way.
create index operation_due on :schema.operation (kind, kind_version, due_at) where due_at is not null;

-- From 0004_response.sql
-- Of an expression and not of both columns: one index to keep at each insert, and an erased answer leaves it. What is
-- unfinished never expires and is not in it (0005_job.sql).
create index operation_expiry on :schema.operation (least(expires_at, response_expires_at)) where expires_at < 'infinity'::timestamptz;

-- From indexes/operation_line.sql
-- why:      finds the next scope with a due job in a kind with limit.perScope. Other kinds have no entry in it.
create index operation_line on :schema.operation (kind, kind_version, :schema.job_line(scope, lined_at = due_at), timezone('UTC'::text, due_at)) where lined_at is not null and due_at is not null;

-- From indexes/operation_parent.sql
-- why:      finds the children and refunds of a job. A job that a request has started has no entry in it.
create index operation_parent on :schema.operation (parent) where parent is not null;

-- From indexes/operation_refused.sql
-- why:      lists the jobs that a provider has refused, oldest first.
create index operation_refused on :schema.operation (refused_at, id) where refused_at is not null;

-- From indexes/operation_scope.sql
-- why:      lists the operations of one customer in a period.
-- optional: scope
create index operation_scope on :schema.operation (scope collate "C", created_at);

-- From indexes/operation_troubled.sql
-- why:      finds failed jobs and abandoned requests among any number of healthy jobs, which have no entry in it.
create index operation_troubled on :schema.operation (due_at, created_at) where state = 'processing':: :schema.operation_state and (due_at is null or failures > 0 or claims > 2);

-- From 0005_job.sql
-- What is unfinished, by state and oldest first, for people. Only unfinished rows never expire.
create index operation_unfinished on :schema.operation (state, created_at, id) where expires_at = 'infinity'::timestamptz;

-- From 0036_left_steps.sql
-- Fires for a rejection and for its undo. Both set the payload, which a claim or a renewal does not.
create trigger operation_ended after update of payload on :schema.operation for each row when (new.state = 'rejected':: :schema.operation_state and old.state <> 'rejected':: :schema.operation_state or old.not_applied and new.not_applied is null) execute function :schema.operation_ended();

-- From 0045_signal.sql
create trigger operation_left_signals after update of payload on :schema.operation for each row when (new.signals is not null) execute function :schema.operation_left_signals();

-- From 0015_route.sql
create table :schema.route (
  -- Last part of the scope of the route's operations: `POST /orders/:id/pay`.
  name text not null,
  -- The same without its spelling: `POST /orders/{}/pay`. Null for the names found below, of which one route may have several.
  identity text,
  created_at timestamptz not null default clock_timestamp(),
  constraint route_pkey primary key (name),
  constraint route_identity_key unique (identity)
);

-- From 0012_reference.sql
-- Secrets that belong to this database and not to a configuration.
create table :schema.secret (
  name text not null,
  value bytea not null,
  -- Operations older than this may still be asked for by the name that the previous release gave them.
  created_at timestamptz not null default clock_timestamp(),
  constraint secret_pkey primary key (name)
);

-- From 0042_serializable.sql
-- Asks the question of gate without aborting, for a transaction that belongs to the caller (once.in(tx).claim).
-- Takes no predicate lock, which would fail SERIALIZABLE transactions with unrelated keys.
create or replace function :schema.claim(p_id uuid, p_payload_lock bigint, p_key_lock bigint)
  returns text
  language plpgsql
as $function$
declare
  v_expires_at timestamptz;
begin
  if pg_catalog.current_setting('transaction_read_only') = 'on' then
    raise exception 'read-only' using errcode = 'EO005';
  end if;
  if not pg_catalog.pg_try_advisory_xact_lock(p_payload_lock) then
    return 'busy';
  end if;
  if not pg_catalog.pg_try_advisory_xact_lock(p_key_lock) then
    return 'otherPayload';
  end if;
  if pg_catalog.current_setting('transaction_isolation') = 'serializable' then
    select expires_at into v_expires_at from :schema.operation_find(p_id, true);
  else
    select expires_at into v_expires_at from :schema.operation where id = p_id;
  end if;
  if found then
    if v_expires_at > pg_catalog.clock_timestamp() then
      return 'recorded';
    end if;
    delete from :schema.operation where id = p_id and expires_at <= pg_catalog.clock_timestamp();
  end if;
  return 'claimed ' || pg_catalog.pg_current_xact_id();
end
$function$;

-- From 0001_operation.sql
-- Refuses an outcome above its limit before anything is committed, for outcomes that only the server sees first.
create or replace function :schema.fit(p_outcome text, p_bytes_max integer)
  returns text
  language plpgsql
  immutable
as $function$
begin
  if pg_catalog.octet_length(p_outcome) > p_bytes_max then
    raise exception 'outcome too large' using errcode = 'EO006', detail = pg_catalog.octet_length(p_outcome)::text;
  end if;
  return p_outcome;
end
$function$;

-- From 0042_serializable.sql
-- Decides one attempt inside its own transaction; raising aborts it, so that a first statement sent in the same
-- trip cannot run for a duplicate (I4). VOLATILE: each statement below has a fresh snapshot in READ COMMITTED,
-- which is what lets the look-up see a record committed just before the lock was free.
--   EO001  the same payload is being worked on        EO003  another payload is being worked on under this key
--   EO002  a live record exists                       EO007, EO005  as in open
-- Order matters: every owner takes the payload's lock first, so being refused only the key's lock means that
-- another payload holds it.
-- Returns the transaction's id. The statement that writes the record compares it, so a work that ended this
-- transaction (COMMIT, ROLLBACK, COMMIT + BEGIN) can never be recorded as done.
-- Takes no predicate lock, which would fail SERIALIZABLE transactions with unrelated keys.
create or replace function :schema.gate(p_id uuid, p_payload_lock bigint, p_key_lock bigint,
    p_timeout_ms text)
  returns text
  language plpgsql
as $function$
declare
  v_expires_at timestamptz;
  v_limit text;
begin
  -- The body of open, and not a call of it: the call is a sixth of what a claim costs a busy server.
  if pg_catalog.current_setting('transaction_deferrable') <> 'on'
    or pg_catalog.current_setting('transaction_read_only') = 'on'
  then
    perform :schema.refuse_transaction();
  end if;
  if not pg_catalog.pg_try_advisory_xact_lock(p_payload_lock) then
    raise exception 'busy' using errcode = 'EO001';
  end if;
  if not pg_catalog.pg_try_advisory_xact_lock(p_key_lock) then
    raise exception 'busy with another payload' using errcode = 'EO003';
  end if;
  if pg_catalog.current_setting('transaction_isolation') <> 'serializable' then
    select expires_at into v_expires_at from :schema.operation where id = p_id;
  else
    select expires_at into v_expires_at from :schema.operation_find(p_id, true);
  end if;
  if found then
    if v_expires_at > pg_catalog.clock_timestamp() then
      raise exception 'recorded' using errcode = 'EO002';
    end if;
    -- An expired record frees its key at once, without waiting for a purge; rolled back with the attempt.
    delete from :schema.operation where id = p_id and expires_at <= pg_catalog.clock_timestamp();
  end if;
  -- One expression each: plpgsql makes every expression ready anew in every transaction.
  v_limit := pg_catalog.current_setting('transaction_timeout', true);
  if v_limit = '0' then
    v_limit := pg_catalog.set_config('transaction_timeout', p_timeout_ms, true);
  else
    perform :schema.limit_transaction(p_timeout_ms, v_limit);
  end if;
  return pg_catalog.pg_current_xact_id();
end
$function$;

-- From 0036_left_steps.sql
-- Lists the steps that a rejection leaves, and keeps the payload that names their order. Not through effect_unaccounted, whose
-- event would forbid an undo. Other stores use src/contracts/store/rules/uncompensated-steps.ts.
create or replace function :schema.operation_ended()
  returns trigger
  language plpgsql
as $function$
declare
  v_unjudged text;
begin
  if new.state <> 'rejected' then
    delete from :schema.unaccounted where operation_id = new.id and begun_at = new.created_at and cause is not null;
    return null;
  end if;
  -- Otherwise an operator's outcome becomes final, and its steps are listed already.
  if old.expires_at = 'infinity' then
    if new.not_applied then
      v_unjudged := 'resolved';
    elsif new.token <> old.token then
      v_unjudged := 'replaced';
    elsif new.kind_version < 0 and not exists (
        select from :schema.step where operation_id = new.id and position > 1000 and type = 'effect' and state = 'done') then
      -- An owner of 0.3.0 gives no verdicts. Its compensation is trusted if it has made a call.
      v_unjudged := 'cancelled';
    end if;
    insert into :schema.unaccounted (operation_id, name, provider_key, begun_at, scope, applied, cause)
      select new.id, name, coalesce(provider_key, new.id || '/' || name), new.created_at, new.scope, state = 'done',
        coalesce(verdict, v_unjudged)
      from :schema.step
      where operation_id = new.id and coalesce(verdict, v_unjudged) <> 'settled'
        and (verdict is not null or position < 1000 and state = 'done' and delivery <> 'at-least-once')
      order by position
      on conflict do nothing;
  end if;
  if exists (select from :schema.unaccounted where operation_id = new.id and begun_at = new.created_at) then
    update :schema.operation set payload = old.payload where id = new.id;
  end if;
  return null;
end
$function$;

-- From 0042_serializable.sql
-- The record with this id, which may have expired. Under SERIALIZABLE it is found by an upsert that is rolled back, because that
-- takes no predicate lock. With p_frees, an expired record that was found so is deleted instead.
create or replace function :schema.operation_find(p_id uuid, p_frees boolean)
  returns setof :schema.operation
  language plpgsql
  rows 1
  set enable_seqscan to 'off'
  set lock_timeout to '100ms'
as $function$
declare
  v_met record;
begin
  if pg_catalog.current_setting('transaction_isolation') = 'serializable' then
    begin
      insert into :schema.operation as met (id, token, state, fingerprint_mode, fingerprint, scope, outcome_version, expires_at)
      values (p_id, p_id, 'rejected', 'raw', '', '', 0, '-infinity')
      on conflict (id) do update set token = met.token
      returning met as whole, ctid as place, expires_at, scope = '' and token = id as is_probe into v_met;
      if p_frees and not v_met.is_probe and v_met.expires_at <= pg_catalog.clock_timestamp() then
        delete from :schema.operation where ctid = v_met.place;
        return;
      end if;
      raise exception 'undo' using errcode = 'EO016';
    exception
      when sqlstate 'EO016' then
        if not v_met.is_probe then
          return next v_met.whole;
        end if;
        return;
      -- Another transaction is using this very key, or this one may not write. The search below is always correct.
      when serialization_failure or lock_not_available or deadlock_detected or read_only_sql_transaction or insufficient_privilege then
        null;
    end;
  end if;
  return query select * from :schema.operation where id = p_id;
end
$function$;

-- From 0059_open_payment.sql
-- Lists the signals and open payments that a success leaves, and takes them off the list at its undo. operation_ended does this for a
-- rejection.
create or replace function :schema.operation_left_signals()
  returns trigger
  language plpgsql
as $function$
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
$function$;
