-- 0060_copies.sql (postgres)
-- why:        a dump that was loaded elsewhere ran the jobs of its original, and events waited for a person after pg_upgrade.
-- lock:       none on tables.
-- compatible: yes, the previous release ignores the new row of `progress`, and still compares the system identifier of its lanes.

-- The row that says where this database comes from; the function origin_rows explains it. A dump of an earlier release is known only
-- by the lanes that its relays have used.
insert into :schema.progress (id, scope, name, number, position)
values (('00000000-0000-0000-00c0-' || right(gen_random_uuid()::text, 12))::uuid, 'effectively-once', 'origin', 1,
  case when exists (select from :schema.outbox_lane where system_identifier <> :schema.cluster_id()) then '{"table": "0"}'
    else jsonb_build_object('cluster', :schema.cluster_id()::text, 'table', ':schema.progress'::regclass::oid::text)::text end);

update :schema.progress set number = xmin::text::bigint
where id between '00000000-0000-0000-00c0-000000000000' and '00000000-0000-0000-00c0-ffffffffffff';
