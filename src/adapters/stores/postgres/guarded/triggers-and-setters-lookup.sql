-- name: guarded.catalog
-- prepared: no
-- Whether the application has deferred triggers or constraints, and the sources of its functions that make settings, each
-- with the names of the functions that lead to it. The function of a trigger has the empty name, because no text calls it.
-- The ledger's triggers only check, the inbox's fires only after a move, and our functions set only limits.
with recursive routine as (
  select
    oid, pg_catalog.lower(proname::text) as name, prorettype = 'pg_catalog.trigger'::pg_catalog.regtype as is_trigger,
    pg_catalog.replace(pg_catalog.replace(pg_catalog.lower(
      case when prosqlbody::text like '%:funcid 2078 %' then pg_catalog.pg_get_function_sqlbody(oid) else prosrc end
    ), ' (', '('), '"(', '(') as source
  from pg_catalog.pg_proc
  where oid >= 16384 and not (
    prosrc like '%pg_catalog.set_config%'
    and pronamespace in (select pronamespace from pg_catalog.pg_proc where proname = 'inbox_refuse')
  )
), caller as (
  select oid as setter, name, is_trigger from routine
  where source ~ 'set_config|set\s+(local\s|session\s|role\M|schema\s|all\M|"?search_path|"?\w+"?\.|%|.\s*\|\|)'
  union
  select setter, routine.name, routine.is_trigger from caller join routine on pg_catalog.strpos(source, caller.name || '(') > 0
)
select
  exists (
    select from pg_catalog.pg_trigger
    where tginitdeferred and tgname not in ('ledger_entry_moved', 'ledger_entry_opposite', 'inbox_wake_renumbered', 'inbox_leave_body',
      'step_doubt_events')
  ) as has_deferred,
  pg_catalog.to_json(array(
    select pg_catalog.json_build_array(source, pg_catalog.array_agg(case when caller.is_trigger then '' else caller.name end))
    from caller join routine on routine.oid = setter
    group by source
  )) as setters;
