-- Operators' questions about jobs, and their acts.

-- The oldest due job of each kind and version, and a last row without a kind, which has the dead index entries that were read.
-- A full look jumps through the index from one kind and version to the next. With p_floor_ms it asks only for the given ones,
-- because a jump lands on the oldest entry.
create or replace function :schema.job_overdue(p_floor_ms double precision, p_kind text[],
    p_version integer[])
  returns table(r_kind text, r_version integer, r_due_at timestamptz, r_entries bigint)
  language plpgsql
  set plan_cache_mode to 'force_generic_plan'
  set enable_seqscan to 'off'
  set enable_bitmapscan to 'off'
  set enable_sort to 'off'
  set jit to 'off'
as $function$
declare
  v_index regclass := pg_catalog.to_regclass(pg_catalog.pg_typeof(null:: :schema.operation)::text || '_due');
  v_entries bigint := pg_catalog.pg_stat_get_xact_tuples_returned(v_index);
  v_floor timestamptz := pg_catalog.to_timestamp(p_floor_ms / 1000);
  v_now timestamptz := pg_catalog.clock_timestamp();
begin
  if v_floor is null then
    select kind, kind_version, due_at into r_kind, r_version, r_due_at
    from :schema.operation where due_at is not null
    order by kind, kind_version, due_at limit 1;
    while r_kind is not null loop
      v_entries := v_entries + 1;
      if r_due_at <= v_now then
        return next;
      end if;
      select kind, kind_version, due_at into r_kind, r_version, r_due_at
      from :schema.operation where due_at is not null and (kind, kind_version) > (r_kind, r_version)
      order by kind, kind_version, due_at limit 1;
    end loop;
  else
    return query
      select sent.kind, sent.version, oldest.due_at, null::bigint
      from unnest(p_kind, p_version) as sent (kind, version), lateral (
        select job.due_at from :schema.operation job
        where job.kind = sent.kind and job.kind_version = sent.version and job.due_at between v_floor and v_now
        order by job.due_at limit 1
      ) oldest;
  end if;
  return query select null::text, null::integer, v_now, pg_catalog.pg_stat_get_xact_tuples_returned(v_index) - v_entries;
end
$function$;
