-- Opening, limiting and refusing a guarded transaction.

-- Opens an attempt and returns its transaction's id. Alone where the constraint decides; the gate does the same.
--
-- BEGIN of ours says DEFERRABLE, which changes nothing for a transaction that writes but can be asked. When BEGIN
-- failed (cancelled, refused by a proxy), statements sent behind it in the same trip would commit one by one, so the
-- session is ended before it reads them (EO007). EO005: this server is a standby, or the role is read-only.
--
-- The server itself bounds what a vanished owner can hold: the whole transaction since PostgreSQL 17, before that one
-- statement, and silence between two. A client that has gone without a FIN is noticed by neither for hours. A shorter
-- limit of the application's own stays.
create or replace function :schema.open(p_timeout_ms text)
  returns text
  language plpgsql
as $function$
declare
  v_limit text;
begin
  if pg_catalog.current_setting('transaction_deferrable') <> 'on'
    or pg_catalog.current_setting('transaction_read_only') = 'on'
  then
    perform :schema.refuse_transaction();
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

-- The limits of open where the application has one of its own for the transaction (p_own), or the server knows none (null).
create or replace function :schema.limit_transaction(p_timeout_ms text, p_own text)
  returns void
  language plpgsql
as $function$
declare
  v_limit interval := (p_timeout_ms || ' milliseconds')::interval;
  v_statement text;
begin
  if p_own is not null then
    if p_own::interval > v_limit then
      perform pg_catalog.set_config('transaction_timeout', p_timeout_ms, true);
    end if;
    return;
  end if;
  v_statement := pg_catalog.current_setting('statement_timeout');
  if v_statement = '0' or v_statement::interval > v_limit then
    perform pg_catalog.set_config('statement_timeout', p_timeout_ms, true);
  end if;
  perform pg_catalog.set_config('idle_in_transaction_session_timeout', p_timeout_ms, true);
end
$function$;

-- Why this transaction cannot be one of ours.
create or replace function :schema.refuse_transaction()
  returns void
  language plpgsql
as $function$
begin
  if pg_catalog.current_setting('transaction_deferrable') <> 'on' then
    perform pg_catalog.pg_terminate_backend(pg_catalog.pg_backend_pid());
    raise exception 'BEGIN did not run' using errcode = 'EO007';
  end if;
  -- On a standby every transaction is read-only.
  raise exception 'read-only' using errcode = 'EO005';
end
$function$;

-- Refuses from inside an expression, which costs nothing while nothing is refused: turns the COMMIT behind it into a
-- rollback (EO004).
create or replace function :schema.inbox_refuse(p_why text)
  returns text
  language plpgsql
as $function$
begin
  raise exception '%', p_why using errcode = 'EO004';
end
$function$;
