-- A database that was restored to an earlier time.

-- name: restore.operations
-- prepared: no
select kind, pg_catalog.count(*)::text as count
from :schema.operation job
where expires_at = 'infinity' and :schema.job_may_have_run(job, :fromMs::bigint, :toMs::bigint)
group by kind
order by kind;

-- name: restore.doubt
-- prepared: no
-- The ids of the ticks are a JSON list.
select :schema.doubt_window(:fromMs::bigint, :toMs::bigint, :tickIds::text::json, false);

-- name: restore.sequences
-- prepared: no
-- Those of the application, whose tables may share our schema. `room` also respects the type of a column that owns the sequence.
select own.name, own.step::text as step,
  pg_catalog.has_schema_privilege(space.oid, 'usage') and pg_catalog.has_sequence_privilege(class.oid, 'update')
    and pg_catalog.has_sequence_privilege(class.oid, 'usage, select') as may_skip,
  greatest(pg_catalog.floor((case when step > 0 then least(max_value, type_max) else greatest(min_value, -type_max) end
    - coalesce(last_value, start_value)::numeric) / step), 0)::text as room
from (
  select pg_catalog.format('%I.%I', schemaname, sequencename) as name, increment_by as step, *
  from pg_catalog.pg_sequences
  where not cycle and schemaname not like 'pg\_%'
) own
join pg_catalog.pg_namespace space on space.nspname = own.schemaname
join pg_catalog.pg_class class on class.relnamespace = space.oid and class.relname = own.sequencename
left join lateral (
  select refobjid as owner, case atttypid when 'int2'::regtype then 32767 when 'int4'::regtype then 2147483647 end as type_max
  from pg_catalog.pg_depend
  join pg_catalog.pg_attribute on attrelid = refobjid and attnum = refobjsubid
  where classid = 'pg_catalog.pg_class'::regclass and objid = class.oid and refclassid = classid and deptype in ('a', 'i')
) owned on true
where not (space.oid = :quotedSchema::text::regnamespace and own.sequencename ~ '^(audit|inbox_waiting|inbox_quarantine|job_event|ledger_entry|outbox|undo)_(seq|id)_seq$')
  and not exists (
    select from pg_catalog.pg_depend
    where classid = 'pg_catalog.pg_class'::regclass and objid in (class.oid, owned.owner) and deptype = 'e')
order by own.name;

-- name: restore.skip
-- prepared: no
-- Running processes could overtake a short jump between nextval and setval, which would then set the sequence back.
select case when :count::bigint <= 10000
  then (select pg_catalog.max(pg_catalog.nextval(:name::text::regclass)) from pg_catalog.generate_series(1, :count::bigint))
  else pg_catalog.setval(:name::text::regclass, pg_catalog.nextval(:name::text::regclass) + :step::bigint * (:count::bigint - 1)) end;
