-- A name in SET CONSTRAINTS stands for all constraints of that name in its schema, so it is used only if all are deferred.

-- name: guarded.run_deferred
-- prepared: no
-- Only tables with recent writes are named, because each name costs time. Triggers run first: their rows may need the other
-- constraints to be still deferred, and may reach further tables.
do '
declare
  waiting oid[];
  due oid[];
  done oid[] := $${}$$;
  names text;
  named text;
begin
  loop
    waiting := array(
      select tgconstraint from pg_catalog.pg_trigger
      where tginitdeferred and tgconstraint <> all(done) and (
        pg_catalog.pg_stat_get_xact_tuples_inserted(tgrelid) + pg_catalog.pg_stat_get_xact_tuples_updated(tgrelid)
          + pg_catalog.pg_stat_get_xact_tuples_deleted(tgrelid) > 0
        or (select pg_catalog.current_setting($$track_counts$$) = $$off$$)
      )
    );
    exit when waiting = $${}$$;
    select
      pg_catalog.array_agg(oid),
      pg_catalog.string_agg(distinct pg_catalog.format($$%s.%I$$, connamespace::pg_catalog.regnamespace, conname), $$,$$)
    into due, names
    from pg_catalog.pg_constraint c
    where oid = any(waiting) and pg_catalog.has_schema_privilege(connamespace, $$usage$$) and (
      select pg_catalog.bool_and(condeferred) from pg_catalog.pg_constraint
      where conname = c.conname and connamespace = c.connamespace
    )
    group by contype = $$t$$
    order by contype = $$t$$ desc;
    exit when not found;
    execute $$set constraints $$ || names || $$ immediate$$;
    done := done || due;
    named := pg_catalog.concat_ws($$,$$, named, names);
  end loop;
  if named is not null then
    execute $$set constraints $$ || named || $$ deferred$$;
  end if;
end';

-- name: guarded.default_modes
-- prepared: no
-- Ends a SET CONSTRAINTS of the application. Triggers run first, as above.
do '
declare
  triggers text;
  names text;
begin
  select pg_catalog.string_agg(name, $$,$$) filter (where is_trigger), pg_catalog.string_agg(name, $$,$$) filter (where is_deferred)
  into triggers, names
  from (
    select pg_catalog.format($$%s.%I$$, connamespace::pg_catalog.regnamespace, conname) as name,
      pg_catalog.bool_and(contype = $$t$$) as is_trigger, pg_catalog.bool_and(condeferred) as is_deferred
    from pg_catalog.pg_constraint
    where pg_catalog.has_schema_privilege(connamespace, $$usage$$) and not pg_catalog.pg_is_other_temp_schema(connamespace)
    group by connamespace, conname
    having pg_catalog.bool_and(condeferrable)
  ) named;
  if triggers is not null then
    execute $$set constraints $$ || triggers || $$ immediate$$;
  end if;
  set constraints all immediate;
  if names is not null then
    execute $$set constraints $$ || names || $$ deferred$$;
  end if;
end';
