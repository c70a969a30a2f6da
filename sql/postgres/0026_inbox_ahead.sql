-- 0026_inbox_ahead.sql (postgres)
-- why:        listeners claim many rows at once and apply them in batches. These are functions for the sake of their
--             settings: inbox_waiting is often empty when it is analyzed, and a plan for that reads all of it for each row.
-- lock:       none on tables.
-- compatible: yes. To the previous release a row that was claimed ahead is an ordinary claimed row.

-- Claims the first rows of their keys among those that are due first. With `p_per_key` over 1 it adds the rows behind them.
-- It takes no further row after `p_bytes_max`. If it claims nothing, it returns one row without `claimed`.
--   passed    it has left the due rows to a look at all of them. With `p_may_pass` it also does so if many are in its way.
--   checked   the row is the first of its key, and its message has no mark
create function :schema.inbox_claim_next(
  p_consumer text, p_owner uuid, p_lease_ms bigint, p_limit integer, p_among integer, p_bytes_max bigint, p_per_key integer,
  p_counted integer, p_except uuid[], p_types text[], p_may_pass boolean
) returns table (suspects boolean, passed boolean, checked boolean, claimed :schema.inbox_waiting) language plpgsql volatile
  set enable_seqscan = off set enable_bitmapscan = off set enable_sort = off set jit = off
  set plan_cache_mode = force_generic_plan
as $next$
declare
  v_now timestamptz := pg_catalog.clock_timestamp();
  v_firsts tid[];
  v_later tid[];
  v_bytes bigint;
begin
  perform :schema.inbox_wake_handled(p_consumer, p_types);
  select pg_catalog.array_agg(place) filter (where is_free and bytes - size < p_bytes_max),
    coalesce(pg_catalog.bool_or(not is_free), false), pg_catalog.max(bytes)
  into v_firsts, suspects, v_bytes
  from (
    select locked.*, pg_catalog.sum(size) over (rows unbounded preceding) as bytes
    from (
      select own.*
      from (
        select w.ctid as place from :schema.inbox_waiting w
        where w.consumer = p_consumer and w.due_at > 'epoch' and w.due_at <= v_now
          and (w.reason <> 'no-handler' or p_types is null or w.type = any(p_types))
        order by w.due_at limit p_among
      ) front
      cross join lateral (
        select w.ctid as place, w.owner is null as is_free,
          pg_catalog.octet_length(w.body) + pg_catalog.octet_length(w.transport) as size
        from :schema.inbox_waiting w
        -- `is true` keeps the planner from the index of due rows.
        where w.ctid = front.place and (w.due_at <= v_now) is true and w.id not in (select pg_catalog.unnest(p_except))
          and (w.ordering_key is null or (
            select earlier.seq from :schema.inbox_waiting earlier
            where earlier.consumer = w.consumer and earlier.ordering_key = w.ordering_key and earlier.seq < w.seq
            order by earlier.seq desc limit 1
          ) is null)
        for update of w skip locked
      ) own
      limit p_limit
    ) locked
  ) summed;

  -- A row that is left out here is a gap in its key, and the gate refuses the rows behind it.
  if p_per_key > 1 and pg_catalog.cardinality(v_firsts) < p_limit and v_bytes < p_bytes_max then
    select pg_catalog.array_agg(place) filter (where v_bytes + bytes - size < p_bytes_max) into v_later
    from (
      select locked.*, pg_catalog.sum(size) over (rows unbounded preceding) as bytes
      from (
        select own.*
        from :schema.inbox_waiting head
        cross join lateral (
          select w.ctid as place from :schema.inbox_waiting w
          where w.consumer = head.consumer and w.ordering_key = head.ordering_key and w.seq > head.seq
          order by w.seq limit p_per_key - 1
        ) later
        cross join lateral (
          select w.ctid as place, pg_catalog.octet_length(w.body) + pg_catalog.octet_length(w.transport) as size
          from :schema.inbox_waiting w
          where w.ctid = later.place and w.owner is null and w.attempts = 0 and w.reason = 'behind'
          for update of w skip locked
        ) own
        where head.ctid = any(v_firsts) and head.attempts = 0
        limit p_limit - pg_catalog.cardinality(v_firsts)
      ) locked
    ) summed;
  end if;

  if v_firsts is null or p_may_pass and v_later is null and pg_catalog.cardinality(v_firsts) < p_limit and v_bytes < p_bytes_max then
    passed := (
      select true from :schema.inbox_waiting w
      where w.consumer = p_consumer and w.due_at > 'epoch' and w.due_at <= v_now
        and (w.reason <> 'no-handler' or p_types is null or w.type = any(p_types))
      order by w.due_at offset case when v_firsts is null then 0 else p_among end limit 1
    ) is not null;
    if v_firsts is null or passed then
      return next;
      return;
    end if;
  end if;

  return query
    update :schema.inbox_waiting w
    set due_at = v_now + p_lease_ms * interval '1 millisecond', owner = p_owner, attempts = w.attempts + p_counted
    where w.ctid = any(v_firsts)
    returning suspects, false, (select true from :schema.inbox mark where mark.id = w.id) is null, w;
  if v_later is not null then
    return query
      update :schema.inbox_waiting w
      set due_at = v_now + p_lease_ms * interval '1 millisecond', owner = p_owner, attempts = w.attempts + p_counted
      where w.ctid = any(v_later)
      returning suspects, false, false, w;
  end if;
end
$next$;

-- Those of the messages of one transaction that must wait for an earlier row of their key. A message does not wait for a row
-- that comes before it in the list, unless that one waits. Without `p_may_wait` every row of its key counts as earlier.
create function :schema.inbox_behind(p_consumer text, p_ids uuid[], p_keys text[], p_may_wait boolean)
returns uuid[] language plpgsql stable
  set enable_seqscan = off set enable_bitmapscan = off set enable_sort = off set jit = off
  set plan_cache_mode = force_generic_plan
as $behind$
declare
  v_keys text[];
  v_positions bigint[];
begin
  select pg_catalog.array_agg(given.key), pg_catalog.array_agg(given.position) into v_keys, v_positions
  from unnest(p_ids, p_keys) with ordinality as given(id, key, position)
  where given.key is not null and (
    select not p_may_wait or coalesce(pg_catalog.array_position(p_ids, earlier.id) > given.position, true)
    from :schema.inbox_waiting earlier
    where earlier.consumer = p_consumer and earlier.ordering_key = given.key and earlier.seq < coalesce(
      case when p_may_wait then (select own.seq from :schema.inbox_waiting own where own.id = given.id) end, 9223372036854775807
    )
    order by earlier.seq desc limit 1
  );
  if v_keys is null then
    return '{}';
  end if;
  return array(
    select given.id from unnest(p_ids, p_keys) with ordinality as given(id, key, position)
    where given.position >= v_positions[pg_catalog.array_position(v_keys, given.key)]
  );
end
$behind$;

-- inbox_seal for a batch. The lists are in the order of the ids, and so are the locks, like those of a renewal.
create function :schema.inbox_seal_many(p_transaction text, p_ids uuid[], p_owners uuid[], p_attempts integer[])
returns void language plpgsql volatile set enable_seqscan = off set enable_bitmapscan = off set jit = off as $seal$
declare
  v_is_ours boolean;
begin
  if pg_catalog.pg_current_xact_id_if_assigned()::text is distinct from p_transaction then
    raise exception 'ended' using errcode = 'EO004';
  end if;
  with deleted as (delete from :schema.inbox_waiting where id = any(p_ids) returning id, owner, attempts)
  select pg_catalog.array_agg(owner order by id) = p_owners and pg_catalog.array_agg(attempts order by id) = p_attempts
  into v_is_ours from deleted;
  if v_is_ours is not true then
    raise exception 'fenced' using errcode = 'EO004';
  end if;
end
$seal$;
