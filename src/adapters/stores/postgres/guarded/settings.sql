-- The settings of a transaction that the clients of a guarded pool share.

-- name: guarded.set_local
-- prepared: no
-- Lasts until the transaction ends. Unlike SET LOCAL, the function takes bound parameters.
select pg_catalog.set_config(:name::text, :value::text, true);

-- name: guarded.swap_settings
-- prepared: no
-- Returns the values of the named settings, then makes those that differ; a null only reads. All are read first, because a
-- new session authorization changes the role. An unknown setting counts as empty: PostgreSQL cannot remove a custom one.
select
  pg_catalog.to_json(array(
    select coalesce(pg_catalog.current_setting(key, true), '') from pg_catalog.json_each_text(:settings::json)
  )) as before,
  array(
    select pg_catalog.set_config(key, value, :isLocal::boolean) is null
    from pg_catalog.json_each_text(:settings::json)
    where value <> coalesce(pg_catalog.current_setting(key, true), '')
  ) as made;

-- name: guarded.deallocate
-- prepared: no
-- DEALLOCATE ALL would also remove the statements that the driver has prepared.
do '
declare
  prepared text;
begin
  for prepared in select name from pg_catalog.pg_prepared_statements where from_sql loop
    execute pg_catalog.format($$deallocate %I$$, prepared);
  end loop;
end';
