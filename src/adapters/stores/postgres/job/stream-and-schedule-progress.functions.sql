-- The progress of streams and schedules.

-- A function only for its setting: the planner would scan this small table, and under SERIALIZABLE lock all of it.
create or replace function :schema.progress_next(p_id uuid, p_from bigint, p_position text)
  returns setof bigint
  language plpgsql
  set enable_seqscan to 'off'
as $function$
begin
  return query
    update :schema.progress set number = number + 1, position = p_position, advanced_at = pg_catalog.clock_timestamp()
    where id = p_id and number = p_from
    returning number;
end
$function$;
