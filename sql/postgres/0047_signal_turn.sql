-- 0047_signal_turn.sql (postgres)
-- why:        under SERIALIZABLE, senders of signals for different jobs failed each other while the tables were small.
-- lock:       none on tables.
-- compatible: yes, the previous release does not call it.

-- Lets serializable senders go one at a time while an index is so small that they would meet on its pages. Always true.
--
-- An upsert as in operation_find cannot avoid the predicate lock here, because the check of the step's foreign key takes one too.
-- If each sender commits before the next one reads, their conflicts follow the order of their commits, which PostgreSQL accepts.
-- The wait is shorter than the default deadlock_timeout. A sender that gives up only risks a retry.
create function :schema.job_signal_turn()
  returns boolean
  language plpgsql
  set lock_timeout to '750ms'
as $function$
declare
  v_small_bytes constant integer := 2 * 1024 * 1024;
  v_step :schema.step;
  v_index regclass := pg_catalog.to_regclass(pg_catalog.pg_typeof(v_step)::text || '_pkey');
begin
  if pg_catalog.pg_relation_size(v_index) < v_small_bytes then
    perform pg_catalog.pg_advisory_xact_lock(pg_catalog.hashtextextended('effectively-once signal ' || v_index::oid, 0));
  end if;
  return true;
exception when lock_not_available then
  return true;
end
$function$;
