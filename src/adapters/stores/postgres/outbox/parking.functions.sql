-- Parked messages.

-- The first parked row of a lane that is due, or else the present. inbox_front explains the rest.
create or replace function :schema.outbox_parked_front(p_lane smallint, p_floor_ms double precision,
    out r_entries bigint, out r_oldest_at timestamptz)
  returns record
  language plpgsql
  set plan_cache_mode to 'force_generic_plan'
  set enable_seqscan to 'off'
  set enable_bitmapscan to 'off'
  set enable_sort to 'off'
  set jit to 'off'
as $function$
declare
  v_index regclass := pg_catalog.to_regclass(pg_catalog.pg_typeof(null:: :schema.outbox_parked)::text || '_due');
  v_floor timestamptz := coalesce(pg_catalog.to_timestamp(p_floor_ms / 1000), '-infinity');
  v_now timestamptz := pg_catalog.clock_timestamp();
begin
  r_entries := pg_catalog.pg_stat_get_xact_tuples_returned(v_index);
  select next_at into r_oldest_at from :schema.outbox_parked
  where lane = p_lane and next_at between v_floor and v_now
  order by next_at limit 1;
  r_entries := pg_catalog.pg_stat_get_xact_tuples_returned(v_index) - r_entries;
  r_oldest_at := coalesce(r_oldest_at, v_now);
end
$function$;
