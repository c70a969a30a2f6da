-- The times and links of operations, for their timeline.

-- name: lineage.operation
-- prepared: no
-- One row for each step, or one without a name.
select extract(epoch from pg_catalog.clock_timestamp()) * 1000 as now_ms,
  extract(epoch from record.created_at) * 1000 as created_at_ms,
  record.fence is not null as is_leased, record.kind, record.started_by, record.links,
  record.causes, record.parent, record.parent_start_ms,
  step.name, step.links as step_links, pg_catalog.to_json(step.former_keys)::text as former_keys,
  extract(epoch from step.created_at) * 1000 as step_at_ms,
  extract(epoch from step.last_attempt_at) * 1000 as last_attempt_at_ms
from :schema.operation record
left join :schema.step on step.operation_id = record.id and step.name not like '#out:%'
where record.id = :id::uuid;

-- name: lineage.linking
-- prepared: no
-- No limit, which could make the planner hope for an early match in a scan of the table.
select id
from :schema.operation
where id between :firstId::uuid and :lastId::uuid and (pg_catalog.strpos(links, :linked::text) > 0 or started_by = :linked::text)
union all
select operation_id
from :schema.step
where operation_id between :firstId::uuid and :lastId::uuid and pg_catalog.strpos(links, :linked::text) > 0;
