-- The ledger's rules, which also bind other programs.

-- Posts an entry once. kind: posted; existing (the same was posted before); mismatch (the id stands for another content).
create or replace function :schema.ledger_post(p_id text, p_fingerprint bytea, p_note text,
    p_accounts text[], p_currencies text[], p_amounts bigint[], out r_kind text, out r_at text)
  returns record
  language plpgsql
as $function$
declare
  v_limit text := :schema.ledger_limit();
  v_seq bigint;
  v_at timestamptz;
begin
  insert into :schema.ledger_entry (id, fingerprint, lines, note, recorded_at)
    values (p_id, p_fingerprint, pg_catalog.cardinality(p_accounts), p_note, pg_catalog.clock_timestamp())
    on conflict do nothing returning seq, recorded_at into v_seq, v_at;
  if found then
    insert into :schema.ledger_movement (entry, line, account, currency, amount, recorded_at)
      select v_seq, u.line, u.account, u.currency, u.amount, v_at
        from rows from (pg_catalog.unnest(p_accounts), pg_catalog.unnest(p_currencies), pg_catalog.unnest(p_amounts))
          with ordinality as u (account, currency, amount, line);
    r_kind := 'posted';
  else
    select case when e.fingerprint = p_fingerprint then 'existing' else 'mismatch' end, e.recorded_at
      into r_kind, v_at from :schema.ledger_entry as e where e.id = p_id;
  end if;
  r_at := :schema.ledger_instant(v_at);
  if v_limit is not null then
    perform pg_catalog.set_config('lock_timeout', v_limit, true);
  end if;
end
$function$;

-- Posts the counterpart of an entry once. kind: as above, and missing (there is no such entry), reversed (another entry
-- has undone it, r_by).
create or replace function :schema.ledger_reverse(p_id text, p_fingerprint bytea,
    p_note text, p_reversed text, out r_kind text, out r_at text, out r_by text)
  returns record
  language plpgsql
as $function$
declare
  v_limit text := :schema.ledger_limit();
  v_original bigint;
  v_lines integer;
  v_seq bigint;
  v_at timestamptz;
begin
  select e.seq, e.lines into v_original, v_lines from :schema.ledger_entry as e where e.id = p_reversed;
  if found then
    insert into :schema.ledger_entry (id, fingerprint, reverses, lines, note, recorded_at)
      values (p_id, p_fingerprint, v_original, v_lines, p_note, pg_catalog.clock_timestamp())
      on conflict do nothing returning seq, recorded_at into v_seq, v_at;
    if found then
      insert into :schema.ledger_movement (entry, line, account, currency, amount, recorded_at)
        select v_seq, m.line, m.account, m.currency, -m.amount, v_at
          from :schema.ledger_movement as m where m.entry = v_original;
      r_kind := 'posted';
    end if;
  end if;
  if r_kind is null then
    select case when e.fingerprint = p_fingerprint then 'existing' else 'mismatch' end, e.recorded_at
      into r_kind, v_at from :schema.ledger_entry as e where e.id = p_id;
  end if;
  if r_kind is null and v_original is null then
    r_kind := 'missing';
  elsif r_kind is null then
    select 'reversed', e.recorded_at, e.id into r_kind, v_at, r_by
      from :schema.ledger_entry as e where e.reverses = v_original;
  end if;
  r_at := :schema.ledger_instant(v_at);
  if v_limit is not null then
    perform pg_catalog.set_config('lock_timeout', v_limit, true);
  end if;
end
$function$;

-- Keeps other transactions from these accounts until this one ends, as far as they ask too: for checks of a balance that
-- a movement depends on. In the order of their keys, so that two such transactions cannot wait for each other.
create or replace function :schema.ledger_hold(p_accounts text[])
  returns void
  language plpgsql
as $function$
declare
  v_limit text := :schema.ledger_limit();
  v_key bigint;
begin
  for v_key in
    select distinct pg_catalog.hashtextextended('effectively-once ledger :schema ' || a.account, 0) as key
      from pg_catalog.unnest(p_accounts) as a (account) order by key
  loop
    perform pg_catalog.pg_advisory_xact_lock(v_key);
  end loop;
  if v_limit is not null then
    perform pg_catalog.set_config('lock_timeout', v_limit, true);
  end if;
end
$function$;

-- Whether an answer as of an instant can still change: how many transactions that began to post up to that second are
-- open, prepared ones among them. EO005: a standby does not see the locks of its primary. EO009: not in the past.
create or replace function :schema.ledger_open(p_at timestamptz)
  returns integer
  language plpgsql
as $function$
begin
  if pg_catalog.pg_is_in_recovery() then
    raise exception 'standby' using errcode = 'EO005';
  end if;
  -- Not now either: an entry could be recorded in the same microsecond.
  if p_at >= pg_catalog.clock_timestamp() then
    raise exception 'not in the past' using errcode = 'EO009';
  end if;
  return (
    select pg_catalog.count(*) from pg_catalog.pg_locks as l
      where l.locktype = 'advisory' and l.objsubid = 2
        and l.database = (select d.oid from pg_catalog.pg_database as d where d.datname = pg_catalog.current_database())
        and l.classid::bigint = :schema.ledger_lock_class()
        and l.objid::bigint <= :schema.ledger_second(p_at)
  );
end
$function$;

-- How long posting waits for another transaction that posts the same id, or undoes the same entry, unless the session has
-- a limit of its own. Returns what to set afterwards; null = nothing.
create or replace function :schema.ledger_limit()
  returns text
  language plpgsql
as $function$
begin
  if pg_catalog.current_setting('lock_timeout') <> '0' then
    return null;
  end if;
  perform pg_catalog.set_config('lock_timeout', '10s', true);
  return '0';
end
$function$;

-- Class of the advisory locks by which transactions that post are seen from outside; the second key is ledger_second().
create or replace function :schema.ledger_lock_class()
  returns integer
  language sql
  immutable parallel safe
as $function$
  select pg_catalog.hashtext('effectively-once ledger :schema') & 2147483647
$function$;

-- Seconds since September 2020, within what a key can hold.
create or replace function :schema.ledger_second(p_at timestamptz)
  returns integer
  language sql
  immutable parallel safe
as $function$
  select least(greatest(pg_catalog.floor(extract(epoch from p_at)) - 1600000000, 0), 2147483647)::integer
$function$;

create or replace function :schema.ledger_instant(p_at timestamptz)
  returns text
  language sql
  stable
as $function$
  select pg_catalog.to_char(p_at at time zone 'UTC', 'YYYY-MM-DD"T"HH24:MI:SS.US"Z"')
$function$;

-- The instant of recording. Before it is taken, the transaction shows by a shared lock that it posts since this second; the
-- lock is free when the transaction is over and its rows are seen. Who asks for an instant in the past looks for such locks
-- first (ledger_open), so an entry that commits late never changes an answer that was given.
-- A clock that was set back, as after a failover, does not bring entries between older ones: none is recorded before the
-- newest that is seen.
create or replace function :schema.ledger_record()
  returns trigger
  language plpgsql
as $function$
declare
  v_newest timestamptz;
begin
  perform pg_catalog.pg_advisory_xact_lock_shared(
    :schema.ledger_lock_class(), :schema.ledger_second(pg_catalog.clock_timestamp())
  );
  select pg_catalog.max(recorded_at) into v_newest from :schema.ledger_entry;
  new.recorded_at := greatest(pg_catalog.clock_timestamp(), v_newest);
  return new;
end
$function$;

-- Without this, `on conflict do nothing` takes a number that is drawn again for an entry that was posted before.
create or replace function :schema.ledger_numbered()
  returns trigger
  language plpgsql
as $function$
begin
  if exists (select from :schema.ledger_entry where seq = new.seq) then
    raise exception 'the sequence of the ledger is behind its table' using errcode = 'EO015';
  end if;
  return new;
end
$function$;

-- Every entry is balanced and whole when its statement ends, whoever inserts: per currency the movements sum up to zero,
-- there are as many as the entry says, and their instant is the entry's. EO010.
create or replace function :schema.ledger_balanced()
  returns trigger
  language plpgsql
as $function$
begin
  if exists (
    select from :schema.ledger_movement as m
      where m.entry in (select a.entry from added as a) group by m.entry, m.currency having pg_catalog.sum(m.amount) <> 0
  ) or exists (
    select from (
      select m.entry, pg_catalog.count(*) as lines, pg_catalog.min(m.recorded_at) as first_at, pg_catalog.max(m.recorded_at) as last_at
        from :schema.ledger_movement as m where m.entry in (select a.entry from added as a) group by m.entry
    ) as m join :schema.ledger_entry as e on e.seq = m.entry
      where e.lines <> m.lines or e.recorded_at <> m.first_at or e.recorded_at <> m.last_at
  ) then
    raise exception 'the movements of a ledger entry do not sum up to zero, or are not those of the entry'
      using errcode = 'EO010';
  end if;
  return null;
end
$function$;

-- An entry must have movements when its transaction ends.
create or replace function :schema.ledger_moved()
  returns trigger
  language plpgsql
as $function$
begin
  if not exists (select from :schema.ledger_movement as m where m.entry = new.seq) then
    raise exception 'a ledger entry has no movements' using errcode = 'EO010';
  end if;
  return null;
end
$function$;

-- A reversal has the opposite movements of an earlier entry, in any order. EO010.
create or replace function :schema.ledger_opposite()
  returns trigger
  language plpgsql
as $function$
begin
  if new.reverses = new.seq or exists (
    select from (
      select account, currency, amount, 1 as side from :schema.ledger_movement where entry = new.seq
      union all
      select account, currency, -amount, -1 from :schema.ledger_movement where entry = new.reverses
    ) as m group by m.account, m.currency, m.amount having pg_catalog.sum(m.side) <> 0
  ) then
    raise exception 'a ledger reversal does not have the opposite movements of the entry that it reverses'
      using errcode = 'EO010';
  end if;
  return null;
end
$function$;

-- Refuses every change and removal (EO011), also in sessions that skip triggers for replication.
create or replace function :schema.ledger_refuse()
  returns trigger
  language plpgsql
as $function$
begin
  raise exception 'the ledger is append-only: % of % is refused, post a reversal', tg_op, tg_table_name
    using errcode = 'EO011';
end
$function$;
