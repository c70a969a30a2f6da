-- The steps that a rejection leaves. The trigger operation_ended lists them.

-- name: left.judge
-- columns: answer
-- Returns no row if the owner is fenced.
with owned as materialized (
  select job.id
  from :schema.operation job
  where job.id = :id::uuid and job.token = :token::uuid and job.fence = :fence::bigint
    and job.state = 'processing' and job.lease_until > pg_catalog.clock_timestamp()
  for share
), judged as (
  update :schema.step set verdict = :verdicts::text::jsonb ->> name
  where operation_id = (select id from owned) and :verdicts::text::jsonb ->> name is not null
), counted as (
  -- The trigger operation_left_signals skips an operation without a count.
  update :schema.operation set signals = 0
  where id = (select id from owned) and signals is null and :verdicts::text::jsonb @? '$.* ? (@ == "open")'
)
select 'stored' as answer
from owned;

-- name: left.listed
-- prepared: no
select operation_id, scope, name, provider_key, applied, /* data */ cause,
  extract(epoch from pg_catalog.clock_timestamp() - found_at) * 1000 as age_ms
from :schema.unaccounted
where accounted_at is null and (operation_id = :id::uuid or provider_key = :providerKey::text)
order by found_at;

-- name: left.operations
-- prepared: no
-- An operation that began after the entry is a later life of its key.
select job.id, job.scope, job.kind, job.state = 'succeeded' as "hasSucceeded", /* data */ payload, (
    select pg_catalog.json_agg(done)::text from (
      select name, /* data */ facts from :schema.step
      where operation_id = job.id and type = 'effect' and state = 'done'
      order by position
    ) done
  ) as calls
from :schema.operation job
where job.id = any(:ids::uuid[]) and exists (
  select from :schema.unaccounted
  where operation_id = job.id and found_at >= job.created_at and accounted_at is null and cause is not null);
