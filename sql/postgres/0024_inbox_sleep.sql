-- 0024_inbox_sleep.sql (postgres)
-- why:        every claim read all rows that wait behind the first row of their key, so one failing key slowed down the others.
--             So did rows without a handler.
-- lock:       ACCESS EXCLUSIVE on inbox_waiting, while the build of an empty index reads it once; nothing is rewritten.
-- compatible: yes, the previous release takes a sleeping row for a due one, and its deletes run the trigger too.

-- A due row may sleep while an earlier row of its key has its id in `wakes`. Its `due_at` is then 'epoch', below the part of
-- the index that a claim reads. One transaction writes both rows, so a delete of the earlier row either sees that the later one
-- sleeps, or fails to serialize.
alter table :schema.inbox_waiting add column wakes uuid;

-- A row whose type has no handler sleeps with a `due_at` of 1900, until a claim lists that type. Only this index has the
-- collation, so a statement that names it can use no other.
create index inbox_waiting_unhandled on :schema.inbox_waiting (consumer collate pg_catalog."C", type, seq)
  where (due_at <= '1900-01-01 00:00+00') is true;

-- These functions fix their plans, because the table is often empty when it is analysed, and full a moment later. `is true`
-- hides a condition from the indexes, which leaves the planner one index for each table that it reads.

-- A woken row gets back its place among the rows of other keys.
create function :schema.inbox_wake(p_ids uuid[]) returns boolean language plpgsql volatile
set enable_seqscan = off set enable_bitmapscan = off set plan_cache_mode = force_generic_plan as $wake$
begin
  update :schema.inbox_waiting set due_at = least(created_at, pg_catalog.clock_timestamp())
  where id = any(p_ids) and (due_at <= 'epoch') is true;
  return found;
end
$wake$;

-- Wakes up to 1,000 rows that now have a handler. Null stands for all types. The claims that call it fix its plans.
create function :schema.inbox_wake_handled(p_consumer text, p_types text[]) returns void language plpgsql volatile as $handled$
declare
  v_ids uuid[];
begin
  if p_types is null then
    v_ids := array(
      select id from :schema.inbox_waiting
      where consumer collate pg_catalog."C" = p_consumer and (due_at <= '1900-01-01 00:00+00') is true
      limit 1000 for update skip locked
    );
  else
    v_ids := array(
      select id from :schema.inbox_waiting
      where consumer collate pg_catalog."C" = p_consumer and type = any(p_types) and (due_at <= '1900-01-01 00:00+00') is true
      limit 1000 for update skip locked
    );
  end if;
  if v_ids <> '{}' then
    perform :schema.inbox_wake(v_ids);
  end if;
end
$handled$;

create function :schema.inbox_wake_next() returns trigger language plpgsql volatile as $next$
begin
  perform :schema.inbox_wake(array[old.wakes]);
  return null;
end
$next$;

create trigger inbox_wake_next after delete on :schema.inbox_waiting
  for each row when (old.wakes is not null) execute function :schema.inbox_wake_next();

-- After a move of the database, a new `seq` may put a row behind the one that it has to wake. Deferred, because `renumber`
-- finds its rows by their places, which a wake-up changes.
create constraint trigger inbox_wake_renumbered after update of seq on :schema.inbox_waiting deferrable initially deferred
  for each row when (old.wakes is not null) execute function :schema.inbox_wake_next();

-- Reads due rows until it has claimed p_limit, and puts those to sleep that it finds behind another row. It waits for no lock.
-- If it claims nothing, it returns one row with a null r_claimed.
--   r_suspects   it has passed a due row that still has an owner
--   r_more       it has stopped because it put p_sleep_max rows to sleep
create function :schema.inbox_claim_due(
  p_consumer text, p_owner uuid, p_lease_ms bigint, p_limit integer, p_except uuid[], p_types text[], p_heads_only boolean,
  p_sleep_max integer
) returns table (r_suspects boolean, r_more boolean, r_claimed :schema.inbox_waiting) language plpgsql volatile
set enable_seqscan = off set enable_bitmapscan = off set enable_sort = off set plan_cache_mode = force_generic_plan set jit = off
as $due$
declare
  v_now timestamptz := pg_catalog.clock_timestamp();
  v_after timestamptz := case when p_heads_only then timestamptz 'epoch' else '1900-01-01 00:00+00' end;
  v_row record;
  v_places tid[] := '{}';
  v_wakers uuid[] := '{}';
  v_sleepers uuid[] := '{}';
  -- Not a `for` loop, which reads ahead and would lock rows that it does not claim.
  v_due no scroll cursor for
    select waiting.id, waiting.owner, earlier.id as earlier_id,
      case when waiting.owner is null and (earlier.id is null or earlier.may_wake) then (
        select own.ctid from :schema.inbox_waiting own
        where own.id = waiting.id and (own.owner is null and own.due_at <= v_now) is true
        for update skip locked
      ) end as place
    from :schema.inbox_waiting waiting
    left join lateral (
      -- A handler's transaction deletes its own row and wakes the next. Above READ COMMITTED it would fail if either had changed.
      select previous.id, p_sleep_max > 0 and previous.owner is null and (
        select running.owner from :schema.inbox_waiting running
        where running.consumer = p_consumer and running.ordering_key = previous.ordering_key and running.seq < previous.seq
        order by running.seq desc limit 1
      ) is null as may_wake
      from :schema.inbox_waiting previous
      where p_heads_only and previous.consumer = p_consumer and previous.ordering_key = waiting.ordering_key
        and previous.seq < waiting.seq
      order by previous.seq desc limit 1
    ) earlier on true
    where waiting.consumer = p_consumer and waiting.due_at > v_after and waiting.due_at <= v_now and waiting.id <> all(p_except)
      and (waiting.reason <> 'no-handler' or p_types is null or waiting.type = any(p_types))
    order by waiting.due_at;
begin
  r_suspects := false;
  r_more := false;
  perform :schema.inbox_wake_handled(p_consumer, p_types);
  open v_due;
  while pg_catalog.cardinality(v_places) < p_limit and not r_more loop
    fetch v_due into v_row;
    exit when not found;
    if v_row.place is null then
      r_suspects := r_suspects or v_row.owner is not null and v_row.earlier_id is null;
    elsif v_row.earlier_id is null then
      v_places := v_places || v_row.place;
    else
      perform from :schema.inbox_waiting
      where id = v_row.earlier_id and (owner is null and coalesce(wakes, v_row.id) = v_row.id) is true
      for update skip locked;
      continue when not found;
      v_wakers := v_wakers || v_row.earlier_id;
      v_sleepers := v_sleepers || v_row.id;
      r_more := pg_catalog.cardinality(v_sleepers) >= p_sleep_max;
    end if;
  end loop;
  -- Rows are changed only now, because the cursor would skip a row that this function has changed.
  close v_due;
  if v_places = '{}' then
    return next;
  else
    return query
      update :schema.inbox_waiting waiting
      set due_at = pg_catalog.clock_timestamp() + p_lease_ms * interval '1 millisecond', owner = p_owner, attempts = attempts + 1
      where waiting.ctid = any(v_places)
      returning r_suspects, r_more, waiting;
  end if;
  if v_sleepers <> '{}' then
    with linked as (
      update :schema.inbox_waiting set wakes = v_sleepers[pg_catalog.array_position(v_wakers, id)]
      where id = any(v_wakers)
      returning wakes
    )
    select pg_catalog.array_agg(wakes) into v_sleepers from linked;
    update :schema.inbox_waiting set due_at = 'epoch' where id = any(v_sleepers);
  end if;
end
$due$;

alter function :schema.inbox_seal(text, uuid, uuid, integer) set enable_seqscan = off;
alter function :schema.inbox_claim(
  uuid, integer, integer, text, text, text, bytea, uuid, bigint, text, text, text, text, text, timestamptz, text, bytea
) set enable_seqscan = off;
