-- The relay's read of the outbox.

-- Whether every visible row is on disk. Aurora refuses these functions, and false only costs the relay one statement.
create or replace function :schema.log_is_flushed()
  returns boolean
  language plpgsql
as $function$
begin
  return pg_catalog.pg_current_wal_flush_lsn() >= pg_catalog.pg_current_wal_insert_lsn();
exception when others then
  return false;
end
$function$;
