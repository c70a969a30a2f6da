-- An owner's changes to an effect. Each statement compares the lease and locks the operation's row against a takeover.
-- It returns no row if the owner is fenced, `decided` if the effect already has its answer, and null if there is no such effect.
-- The step is named by :id. With a join on `owned`, a plan that was made for a young table reads all steps.

-- name: job.effect_attempt
-- columns: answer
-- Counts an attempt before its call. Returns `expired` if the provider may have forgotten the key.
with owned as materialized (
  select job.id
  from :schema.operation job
  where job.id = :id::uuid and job.token = :token::uuid and job.fence = :fence::bigint
    and job.state = 'processing' and job.lease_until > pg_catalog.clock_timestamp()
  for share
), changed as (
  update :schema.step
  set fence = :fence::bigint, state = 'intended', looks = 0,
    attempts = least(greatest(attempts, :attempt::integer), 32767),
    first_attempt_at = coalesce(first_attempt_at, pg_catalog.clock_timestamp()),
    last_attempt_at = pg_catalog.clock_timestamp(),
    unknown_since = case when looks > 0 then null else unknown_since end
  from owned
  where operation_id = :id::uuid and name = :name::text and delivery is not null and state in ('intended', 'unknown')
    and (first_attempt_at <= pg_catalog.clock_timestamp() - :keyAgeMaxMs::bigint * interval '1 millisecond') is not true
  returning 1
)
select case when exists (select from changed) then 'stored' else (
  select case when state in ('intended', 'unknown')
    and first_attempt_at <= pg_catalog.clock_timestamp() - :keyAgeMaxMs::bigint * interval '1 millisecond'
    then 'expired' else 'decided' end
  from :schema.step where operation_id = :id::uuid and name = :name::text and delivery is not null
) end as answer
from owned;

-- name: job.effect_new_key
-- columns: answer
-- The trigger step_keep_key keeps the former key, so that its webhooks still find the effect.
with owned as materialized (
  select job.id
  from :schema.operation job
  where job.id = :id::uuid and job.token = :token::uuid and job.fence = :fence::bigint
    and job.state = 'processing' and job.lease_until > pg_catalog.clock_timestamp()
  for share
), changed as (
  update :schema.step
  set fence = :fence::bigint, state = 'intended', looks = 0, provider_key = :providerKey::text,
    key_generation = least(key_generation + 1, 32767), first_attempt_at = null, unknown_since = null
  from owned
  where operation_id = :id::uuid and name = :name::text and delivery is not null and state in ('intended', 'unknown')
  returning 1
)
select case when exists (select from changed) then 'stored' else (
  select 'decided' from :schema.step where operation_id = :id::uuid and name = :name::text and delivery is not null
) end as answer
from owned;

-- name: job.effect_looked
-- columns: answer
-- The count is stored so that the next owner continues with it.
with owned as materialized (
  select job.id
  from :schema.operation job
  where job.id = :id::uuid and job.token = :token::uuid and job.fence = :fence::bigint
    and job.state = 'processing' and job.lease_until > pg_catalog.clock_timestamp()
  for share
), changed as (
  update :schema.step
  set fence = :fence::bigint, looks = :looks::smallint, evidence = coalesce(:evidence::text, evidence)
  from owned
  where operation_id = :id::uuid and name = :name::text and delivery is not null and state in ('intended', 'unknown')
  returning 1
)
select case when exists (select from changed) then 'stored' else (
  select 'decided' from :schema.step where operation_id = :id::uuid and name = :name::text and delivery is not null
) end as answer
from owned;

-- name: job.effect_unknown
-- columns: answer
-- An effect that becomes unknown again keeps the age of its doubt.
with owned as materialized (
  select job.id
  from :schema.operation job
  where job.id = :id::uuid and job.token = :token::uuid and job.fence = :fence::bigint
    and job.state = 'processing' and job.lease_until > pg_catalog.clock_timestamp()
  for share
), changed as (
  update :schema.step
  set fence = :fence::bigint, state = 'unknown', unknown_since = coalesce(unknown_since, pg_catalog.clock_timestamp()),
    evidence = coalesce(:evidence::text, evidence)
  from owned
  where operation_id = :id::uuid and name = :name::text and delivery is not null and state in ('intended', 'unknown')
  returning 1
)
select case when exists (select from changed) then 'stored' else (
  select 'decided' from :schema.step where operation_id = :id::uuid and name = :name::text and delivery is not null
) end as answer
from owned;

-- name: job.effect_decided
-- columns: answer
-- The request is erased: it will not be sent again and may contain personal data.
with owned as materialized (
  select job.id
  from :schema.operation job
  where job.id = :id::uuid and job.token = :token::uuid and job.fence = :fence::bigint
    and job.state = 'processing' and job.lease_until > pg_catalog.clock_timestamp()
  for share
), changed as (
  update :schema.step
  set fence = :fence::bigint, state = :state:: :schema.step_state, result = :result::text,
    result_version = :resultVersion::smallint, answered_attempt = :attempt::smallint, request = null, unknown_since = null,
    evidence = :evidence::text, id_hash = :idHash::bigint
  from owned
  where operation_id = :id::uuid and name = :name::text and delivery is not null
    and (state in ('intended', 'unknown')
      or state = 'done' and provider_key = :overProofOf::text and (answered_attempt is null or answered_attempt = :attempt::smallint))
  returning 1
)
select case when exists (select from changed) then 'stored' else (
  select 'decided' from :schema.step where operation_id = :id::uuid and name = :name::text and delivery is not null
) end as answer
from owned;

-- name: job.end_doubt
-- prepared: no
-- columns: answer
-- Also returns `ended` if an earlier write has removed the window.
with owned as materialized (
  select job.created_at
  from :schema.operation job
  where job.id = :id::uuid and job.token = :token::uuid and job.fence = :fence::bigint
    and job.state = 'processing' and job.lease_until > pg_catalog.clock_timestamp()
  for share
), kept as (
  select from owned, :schema.doubt_of(:id::uuid)
  where :schema.doubt_is_outlasted(
    (select created_at from :schema.step where operation_id = :id::uuid and name = :name::text),
    owned.created_at + :untilAgeMs::bigint * interval '1 millisecond', r_from_ms, r_to_ms) is not true
), ended as (
  delete from :schema.step
  using owned
  where operation_id = :id::uuid and name = '#restored' and not exists (select from kept)
)
select case when exists (select from kept) then 'kept' else 'ended' end as answer
from owned;
