-- The gate of an operation, and the look-up of its record.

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
