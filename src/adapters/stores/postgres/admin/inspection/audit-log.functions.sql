-- The triggers that guard the audit log.

-- The writer of an entry cannot choose its database user or its time.
create or replace function :schema.audit_sign()
  returns trigger
  language plpgsql
as $function$
begin
  new.db_user := session_user;
  new.at := pg_catalog.clock_timestamp();
  return new;
end
$function$;

-- A move empties the tables of its target first. A DELETE that can see no row removes none; TRUNCATE stays refused, because
-- it also removes rows that its snapshot does not show.
create or replace function :schema.audit_refuse()
  returns trigger
  language plpgsql
as $function$
begin
  if tg_op = 'DELETE' and not pg_catalog.row_security_active(tg_relid) and not exists (select from :schema.audit) then
    return null;
  end if;
  raise exception 'the audit of effectively-once is append-only: % is refused', tg_op using errcode = 'EO012';
end
$function$;
