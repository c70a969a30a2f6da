-- The claim of a listener's next messages.

-- Claims the first rows of their keys among those that are due first. With `p_per_key` over 1 it adds the rows behind them.
-- It takes no further row after `p_bytes_max`. If it claims nothing, it returns one row without `claimed`.
--   passed    it has left the due rows to a look at all of them. With `p_may_pass` it also does so if many are in its way.
--   checked   the row is the first of its key, and its message has no mark
--   entries, oldest_at   those of inbox_front, which also explains the last two arguments
create or replace function :schema.inbox_claim_next(p_consumer text, p_owner uuid,
    p_lease_ms bigint, p_limit integer, p_among integer, p_bytes_max bigint, p_per_key integer,
    p_counted integer, p_except uuid[], p_types text[], p_may_pass boolean, p_floor_ms double precision,
    p_held uuid[])
  returns table(suspects boolean, passed boolean, checked boolean, claimed :schema.inbox_waiting,
    entries bigint, oldest_at timestamptz)
  language plpgsql
  set enable_seqscan to 'off'
  set enable_bitmapscan to 'off'
  set enable_sort to 'off'
  set jit to 'off'
  set plan_cache_mode to 'force_generic_plan'
as $function$
declare
  v_now timestamptz := pg_catalog.clock_timestamp();
  v_from timestamptz;
  v_firsts tid[];
  v_later tid[];
  v_bytes bigint;
begin
  perform :schema.inbox_wake_handled(p_consumer, p_types);
  select r_due_at, r_entries, r_oldest_at into v_from, entries, oldest_at
  from :schema.inbox_front(p_consumer, p_types, 'epoch', v_now, p_floor_ms, p_held);
  select pg_catalog.array_agg(place) filter (where is_free and bytes - size < p_bytes_max),
    coalesce(pg_catalog.bool_or(not is_free), false), pg_catalog.max(bytes)
  into v_firsts, suspects, v_bytes
  from (
    select locked.*, pg_catalog.sum(size) over (rows unbounded preceding) as bytes
    from (
      select own.*
      from (
        select w.ctid as place from :schema.inbox_waiting w
        where w.consumer = p_consumer and w.due_at >= v_from and w.due_at <= v_now
          and (w.reason <> 'no-handler' or p_types is null or w.type = any(p_types))
        order by w.due_at limit p_among
      ) front
      cross join lateral (
        select w.ctid as place, w.owner is null as is_free,
          pg_catalog.octet_length(coalesce(:schema.inbox_shared_body(w.body_id), w.body)) + pg_catalog.octet_length(w.transport) as size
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
          select w.ctid as place,
            pg_catalog.octet_length(coalesce(:schema.inbox_shared_body(w.body_id), w.body)) + pg_catalog.octet_length(w.transport) as size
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
      where w.consumer = p_consumer and w.due_at >= v_from and w.due_at <= v_now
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
    returning suspects, false, (select true from :schema.inbox mark where mark.id = w.id) is null,
      case when w.body_id is null then w else :schema.inbox_whole(w) end, entries,
      least(oldest_at, case when w.wakes is not null or w.attempts = 0 then w.created_at end);
  if v_later is not null then
    return query
      update :schema.inbox_waiting w
      set due_at = v_now + p_lease_ms * interval '1 millisecond', owner = p_owner, attempts = w.attempts + p_counted
      where w.ctid = any(v_later)
      returning suspects, false, false, case when w.body_id is null then w else :schema.inbox_whole(w) end, entries,
        least(oldest_at, case when w.wakes is not null or w.attempts = 0 then w.created_at end);
  end if;
end
$function$;
