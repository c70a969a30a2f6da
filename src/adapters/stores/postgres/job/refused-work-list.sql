-- Refused work. ../connection/restricted-role.ts explains the columns that are marked as data.

-- name: job.refused_list
-- prepared: no
-- columns: answer
-- As job.complete_1, but it lists the job unless its key has a newer run.
with judged as materialized (
  select not :schema.job_has_newer_run(:id::uuid) as is_listed
)
update :schema.operation job
set state = 'rejected', outcome_version = :outcomeVersion::smallint, outcome = :outcome::text,
  expires_at = pg_catalog.clock_timestamp() + :retentionMs::bigint * interval '1 millisecond',
  response = :response::bytea,
  response_expires_at = pg_catalog.clock_timestamp() + :responseMs::bigint * interval '1 millisecond',
  lease_until = null, due_at = null, resolved = null,
  payload = case when is_listed then job.payload end, reason = case when is_listed then :reason::text end,
  refused = case when is_listed then :refused::text end, refused_at = case when is_listed then pg_catalog.clock_timestamp() end
from judged
where job.id = :id::uuid and job.token = :token::uuid and job.fence = :fence::bigint
  and job.state = 'processing' and job.lease_until > pg_catalog.clock_timestamp()
  and not exists (
    select from pg_catalog.unnest((select :after::text[])) earlier (name)
    where (select state in ('done', 'refused') from :schema.step where operation_id = :id::uuid and name = earlier.name) is not true)
returning 'stored' as answer;

-- name: job.refused_page
-- prepared: no
select id, scope, kind, kind_version, refused, /* data */ reason,
  (extract(epoch from refused_at) * 1000000)::bigint::text as micros,
  extract(epoch from pg_catalog.clock_timestamp() - refused_at) * 1000 as age_ms
from :schema.operation
where refused_at is not null
  and (refused_at, id) > ((select timestamptz 'epoch' + :afterMicros::bigint * interval '1 microsecond'), :afterId::uuid)
order by refused_at, id
limit (select :limit::int);

-- name: job.refused_find
-- prepared: no
-- The test of `refused` fits no index, so that the planner takes the primary key.
select id, scope, kind, kind_version, refused, /* data */ reason, /* data */ payload,
  (extract(epoch from refused_at) * 1000000)::bigint::text as micros,
  extract(epoch from pg_catalog.clock_timestamp() - refused_at) * 1000 as age_ms
from :schema.operation
where id between :first::uuid and :last::uuid and (id = :id::uuid or pg_catalog.substr(id::text, 20, 1) = '0')
  and refused is not null
order by created_at desc
limit 1;

-- name: job.refused_read
-- prepared: no
update :schema.operation set refused = 'read' where id = :id::uuid and refused = 'unread';

-- name: job.refused_reopen
-- prepared: no
-- columns: answer
-- Returns no row if the owner is fenced. A key that stays keeps its age. 32767 looks is LOOKS_PROVEN.
-- After a restore the call is in doubt instead, because the same redrive may have been lost.
with owned as materialized (
  select job.id
  from :schema.operation job
  where job.id = :id::uuid and job.token = :token::uuid and job.fence = :fence::bigint
    and job.state = 'processing' and job.lease_until > pg_catalog.clock_timestamp()
  for share
), changed as (
  update :schema.step
  set fence = :fence::bigint, state = 'intended', result = null, result_version = 1, answered_attempt = null,
    looks = case when r_from_ms is null then 32767 else 0 end,
    delivery = :delivery::text, request = :request::text, request_hash = :requestHash::text, facts = :facts::text,
    provider_key = :providerKey::text, reference_hash = :referenceHash::bigint, id_hash = null,
    key_generation = least(key_generation + (provider_key <> :providerKey::text)::integer, 32767),
    first_attempt_at = least(case when provider_key = :providerKey::text then first_attempt_at end,
      pg_catalog.to_timestamp(r_from_ms / 1000.0)),
    last_attempt_at = greatest(last_attempt_at, pg_catalog.to_timestamp(r_to_ms / 1000.0))
  from owned
  left join :schema.doubt_of(:id::uuid) on true
  where operation_id = :id::uuid and name = :name::text and delivery is not null and state = 'refused'
)
select 'stored' as answer from owned;
