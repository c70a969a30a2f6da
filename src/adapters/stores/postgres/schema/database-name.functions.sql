-- The name of the database, which `migrate` has stored as the migration 10000 (./database-name.ts).

-- It runs as the owner, because the role of a route needs no right to read the migrations.
create or replace function :schema.database_name()
  returns text
  language plpgsql
  stable security definer
  set search_path to 'pg_catalog', 'pg_temp'
as $function$
begin
  return coalesce((select checksum from :schema.migration where version = 10000), '');
end
$function$;

-- Only release 0.7.0 calls it, in each statement that starts an operation. Its routes work without a check of the migrations, and would
-- send other provider keys than this release.
create or replace function :schema.sees_operations()
  returns boolean
  language plpgsql
  stable
as $function$
begin
  if :schema.database_name() <> '' then
    raise exception 'a newer release of effectively-once has created this database, and 0.7.0 cannot work with it';
  end if;
  return :schema.sees_records();
end
$function$;
