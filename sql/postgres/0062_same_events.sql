-- 0062_same_events.sql (postgres)
-- why:        a step that runs again after a restore repeats the ids of its events, so their jobs need not wait for a person (I11).
-- lock:       none on tables.
-- compatible: yes. The events of the previous release have random ids, and still count as changed.

-- The texts, numbers and booleans in JSON. Null for anything else, such as encrypted text.
create function :schema.doubt_values(p_json text)
  returns text[]
  language plpgsql
  immutable
as $function$
begin
  return array(
    select part #>> '{}' from pg_catalog.jsonb_path_query(p_json::jsonb, 'strict $.**') part
    where pg_catalog.jsonb_typeof(part) in ('string', 'number', 'boolean'));
exception when data_exception or program_limit_exceeded then
  return null;
end
$function$;

-- Older rows were written before the loss. A window may begin earlier, so this is when the next server was first seen.
-- It runs as the owner, because the application's role needs no right on server_start.
create function :schema.doubt_kept_until(p_from_ms bigint, p_to_ms bigint)
  returns timestamptz
  language sql
  stable
  security definer
  set search_path to 'pg_catalog', 'pg_temp'
as $function$
  select coalesce(min(seen_at), to_timestamp((p_from_ms + 1) / 1000.0)) from :schema.server_start
  where seen_at between to_timestamp((p_from_ms + 1) / 1000.0) and to_timestamp((p_to_ms + 1) / 1000.0)
$function$;

-- The events of this transaction that had the same id in the lost window (src/domain/job/step/event-ids.ts). Nothing shows their
-- lost content, so it counts as the same only if the lost run had each of its values too: a time or a serial id would differ.
create function :schema.doubt_same_events(p_id uuid, p_from_ms bigint, p_to_ms bigint)
  returns uuid[]
  language plpgsql
as $function$
declare
  v_from timestamptz := pg_catalog.to_timestamp(p_from_ms / 1000.0);
  v_kept timestamptz := :schema.doubt_kept_until(p_from_ms, p_to_ms);
  v_known text[];
begin
  -- An earlier release may have run the step, with random ids.
  if (select applied_at from :schema.migration where name like '%same_events%') > v_kept or exists (
    select from :schema.process
    where at between v_from - interval '10 minutes' and v_kept and sample ~ '"version":"0\.[0-6]\.'
  ) then
    return '{}';
  end if;
  select :schema.doubt_values(payload) || :schema.doubt_values(scope) || array(
      select pg_catalog.unnest(:schema.doubt_values(result)) from :schema.step
      where operation_id = p_id and state = 'done' and coalesce(delivery <> 'at-least-once', created_at < v_kept))
    into v_known from :schema.operation where id = p_id and created_at < v_kept;
  -- Only the newest rows, because the outbox may have a backlog.
  return array(
    select id
    from pg_catalog.generate_series(0, (select pg_catalog.max(lane) from :schema.outbox)) used (lane),
      lateral (select * from :schema.outbox where lane = used.lane order by seq desc limit 200) newest
    where case when created_at >= pg_catalog.now() and pg_catalog.left(id::text, 4) = pg_catalog.left(p_id::text, 4)
      then pg_catalog.right(id::text, 6) = pg_catalog.left(pg_catalog.encode(:schema.doubt_id(pg_catalog.left(id::text, 30)), 'hex'), 6)
        and encoding like '%text' and :schema.doubt_values(payload) <@ v_known
        and (ordering_key is null or ordering_key = any(v_known)) end);
end
$function$;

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
