-- Three roles with the least rights. Run this once, in the database of the application, before the first `migrate`.

-- #region roles
create role shop_migrate login; -- owns the tables, runs `effectively-once migrate`
create role shop_app login;     -- routes, relay, consumers, workers and the other commands
create role shop_read login;    -- dashboards and support
-- By its name, because `grant … to current_user` restarts a Supabase server with supautils before 3.2.3.
do $$ begin execute format('grant shop_migrate to %I', current_user); end $$;
create schema effectively_once authorization shop_migrate;

-- Tables of later releases get these rights as well.
grant usage on schema effectively_once to shop_app;
alter default privileges for role shop_migrate in schema effectively_once
  grant select, insert, update, delete on tables to shop_app;
alter default privileges for role shop_migrate in schema effectively_once
  grant usage on sequences to shop_app;
-- #endregion
