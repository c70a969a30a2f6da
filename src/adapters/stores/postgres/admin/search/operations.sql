-- Operations without their data. `at_micros` is exact, because pages continue after it.

-- name: find.operations
-- prepared: no
select id::text as id, scope, kind, state::text as state, /* data */ not_applied,
  (extract(epoch from created_at) * 1000000)::bigint::text as at_micros
from :schema.operation
where id = any(:ids::uuid[]) and (expires_at > pg_catalog.now()) is true;

-- name: find.newest_runs
-- prepared: no
select job::text as value from :schema.job_latest where series = any(:ids::uuid[]);

-- name: find.callers
-- prepared: no
select operation_id::text as value from :schema.step where provider_key = :providerKey::text
union all
select operation_id::text from :schema.step where former_keys @> array[:providerKey::text]
limit :limit::int;

-- name: find.routes
-- prepared: no
select name as value from :schema.route order by created_at desc limit :limit::int;

-- name: find.sample_scopes
-- prepared: no
select scope, pg_catalog.count(*) as seen
from (select scope from :schema.operation order by id limit :rows::int) sample
group by scope
union all
select distinct scope, 0
from (
  (select scope from :schema.operation where expires_at = 'infinity' order by state desc, created_at desc limit :rows::int)
  union all
  (select scope from :schema.operation where expires_at < 'infinity'
    order by least(expires_at, response_expires_at) desc limit :rows::int)
) newest;

-- name: find.scope_index
-- prepared: no
-- An index that is being built is not valid yet.
select built.relname
from pg_catalog.pg_class built
join pg_catalog.pg_namespace namespace on namespace.oid = built.relnamespace
join pg_catalog.pg_index state on state.indexrelid = built.oid
where namespace.nspname = :schemaName::text and built.relname = 'operation_scope' and state.indisvalid;

-- name: find.scopes
-- prepared: no
-- Needs the index operation_scope, through which the recursion takes one step for each scope.
with recursive scopes as (
  (select scope collate pg_catalog."C" as value from :schema.operation
    where scope collate pg_catalog."C" >= :first::text and scope collate pg_catalog."C" < :end::text
    order by scope collate pg_catalog."C" limit 1)
  union all
  select next.value from scopes, lateral (
    select scope collate pg_catalog."C" as value from :schema.operation
    where scope collate pg_catalog."C" > scopes.value and scope collate pg_catalog."C" < :end::text
    order by scope collate pg_catalog."C" limit 1
  ) next
)
select value from scopes limit :limit::int;

-- name: find.in_period
-- prepared: no
-- Needs the index operation_scope.
select id::text as id, scope, kind, state::text as state, /* data */ not_applied,
  (extract(epoch from created_at) * 1000000)::bigint::text as at_micros
from unnest(:scopes::text[]) given, lateral (
  select id, scope, kind, state, created_at, /* data */ not_applied
  from :schema.operation
  where scope collate pg_catalog."C" = given and created_at >= :from::text::timestamptz
    and created_at <= :before::text::timestamptz
    and (created_at < :before::text::timestamptz or id < :beforeId::uuid) is true and (expires_at > pg_catalog.now()) is true
  order by created_at desc, id desc
  limit :limit::int
) page
order by created_at desc, page.id desc
limit :limit::int;
