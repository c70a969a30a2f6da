-- Erasing, one batch a statement. No index finds a customer: it would cost every write, for an act that is rare. So each
-- statement walks one page of its table.
--
-- A page of messages ends after `bytesMax` bytes, but has at least one row.

-- name: erase.operations
-- prepared: no
-- `after` and `last` bound the ids. A scope is a JSON list, so `["acme",` begins exactly the longer scopes of `["acme"]`.
-- Without an actor it changes nothing.
with page as materialized (
  select id, scope, state, not_applied, fingerprint
  from :schema.operation
  where id >= :first::uuid and id <= :last::uuid and id is distinct from :after::uuid
  order by id
  limit :limit::int
), mine as materialized (
  select id,
    case
      when state = 'parked' and not_applied is not null then 'provisional'
      when state not in ('succeeded', 'rejected') then state::text
      when exists (select from :schema.unaccounted where operation_id = page.id and accounted_at is null) then 'unaccounted'
    end as reason
  from page
  where fingerprint <> '' and (scope = :scope::text or pg_catalog.starts_with(scope, pg_catalog.left(:scope::text, -1) || ','))
), taken as materialized (
  -- The key may have expired and been used again since the page was read.
  select id from :schema.operation
  where id = any(array(select id from mine where reason is null)) and state in ('succeeded', 'rejected')
    and :actor::text is not null
  for no key update skip locked
), erased as (
  update :schema.operation
  set outcome = null, outcome_version = case when not_applied then outcome_version else -1 end,
    response = null, response_expires_at = null, payload = null, reason = null,
    fingerprint = '', fingerprint_key = null, member_digests = null, trace = null
  where id = any(array(select id from taken))
  returning id
), steps as (
  -- States and provider keys stay, so that a late webhook still finds its call decided. The trigger step_erase_facts removes the facts.
  update :schema.step
  set result = null, request = null, request_hash = case when delivery is not null then '' end
  where operation_id = any(array(select id from erased))
), events as (
  update :schema.job_event set detail = null
  where operation_id = any(array(select id from erased)) and detail is not null
    and event not in ('resolved', 'undone', 'replaced', 'unaccounted')
), undone as (
  delete from :schema.undo
  where (select pg_catalog.count(*) from erased) > 0 and former -> 'job' ->> 'id' = any(array(select id::text from erased))
), audited as (
  insert into :schema.audit (actor, act, subject, reason, detail)
  select :actor::text, 'operation.erase', :scope::text, :reason::text,
    pg_catalog.json_build_object('ids', pg_catalog.json_agg(id))::text
  from erased
  having pg_catalog.count(*) > 0
)
select
  (select pg_catalog.count(*) from page)::int as seen,
  (select id::text from page order by page.id desc limit 1) as after,
  (select pg_catalog.count(*) from mine where reason is null and (:actor::text is null or id in (select id from erased)))::int
    as erased,
  (select coalesce(pg_catalog.json_agg(pg_catalog.json_build_object('id', id, 'reason', coalesce(reason, 'busy')) order by id), '[]')
    from mine where reason is not null or :actor::text is not null and id not in (select id from erased))::text as remaining;

-- name: erase.outbox
-- prepared: no
-- A message keeps lane and seq when it moves between these tables, so none is missed.
with page as (
  (select lane, seq, id, topic, ordering_key, encoding, headers, payload, false as quarantined from :schema.outbox
    where (lane, seq) > (:lane::smallint, :seq::bigint) order by lane, seq limit :limit::int)
  union all
  (select lane, seq, id, topic, ordering_key, encoding, headers, payload, false from :schema.outbox_parked
    where (lane, seq) > (:lane::smallint, :seq::bigint) order by lane, seq limit :limit::int)
  union all
  (select lane, seq, id, topic, ordering_key, encoding, headers, payload, true from :schema.outbox_quarantine
    where (lane, seq) > (:lane::smallint, :seq::bigint) order by lane, seq limit :limit::int)
  union all
  (select lane, seq, id, topic, ordering_key, encoding, headers, payload, false from :schema.outbox_kept
    where (lane, seq) > (:lane::smallint, :seq::bigint) order by lane, seq limit :limit::int)
  order by lane, seq
  limit :limit::int
), sized as (
  select *, pg_catalog.sum(pg_catalog.octet_length(payload)) over (order by lane, seq) - pg_catalog.octet_length(payload) as bytes
  from page
)
select lane || '/' || seq as place, id::text as id, topic, ordering_key, encoding, headers, payload, quarantined
from sized
where bytes < :bytesMax::int
order by lane, seq;

-- name: erase.waiting
-- prepared: no
-- The key of a row that was set aside is in its history (../../inbox/waiting.sql).
with page as (
  select id, pg_catalog.octet_length(coalesce(:schema.inbox_shared_body(body_id), body)) as size
  from :schema.inbox_waiting
  where id >= :first::uuid and id is distinct from :after::uuid and reason <> 'quarantined'
  order by id
  limit :limit::int
), sized as (
  select id, pg_catalog.sum(size) over (order by id) - size as bytes from page
)
select whole.id::text as place, whole.message_id as id, whole.id::text as mark_id, whole.message_id, whole.transport, whole.body,
  coalesce(whole.ordering_key, pg_catalog.jsonb_path_query_first(whole.history, '$[*].orderingKey') #>> '{}') as ordering_key,
  false as quarantined
from :schema.inbox_waiting waiting, :schema.inbox_whole(waiting) whole
where waiting.id = any(array(select id from sized where bytes < :bytesMax::int))
order by waiting.id;

-- name: erase.inbox_quarantine
-- prepared: no
with page as (
  select id, mark_id, message_id, transport, body,
    coalesce(ordering_key, pg_catalog.jsonb_path_query_first(history, '$[*].orderingKey') #>> '{}') as ordering_key
  from :schema.inbox_quarantine
  where id > :after::bigint
  order by id
  limit :limit::int
), sized as (
  select *, pg_catalog.sum(pg_catalog.octet_length(body)) over (order by id) - pg_catalog.octet_length(body) as bytes from page
)
select id::text as place, id::text as id, mark_id::text as mark_id, message_id, ordering_key, transport, body, true as quarantined
from sized
where bytes < :bytesMax::int
order by sized.id;

-- name: erase.history
-- prepared: no
-- The history has no key, so a page is a range of the table's blocks. The row without a place says whether more blocks follow.
with page as (
  select ctid as place, id, topic, ordering_key, encoding, headers, payload from :schema.outbox_history
  where ctid > :after::text::tid and ctid < :before::text::tid and encoding <> 'erased'
  order by ctid
  limit :limit::int
), sized as (
  select *, pg_catalog.sum(pg_catalog.octet_length(payload)) over (order by place) - pg_catalog.octet_length(payload) as bytes
  from page
)
select place::text as place, id::text as id, topic, ordering_key, encoding, headers, payload, false as quarantined, blocks
from (
  select (pg_catalog.pg_relation_size(pg_catalog.to_regclass(:table::text)) / pg_catalog.current_setting('block_size')::int)::int
) as size (blocks)
left join sized on bytes < :bytesMax::int
order by sized.place;

-- name: erase.discarded
-- prepared: no
with page as (
  select seq, subject, former from :schema.undo
  where act in ('outbox.discard', 'inbox.discard') and seq > :after::bigint
  order by seq
  limit :limit::int
), sized as (
  select *, pg_catalog.sum(pg_catalog.pg_column_size(former)) over (order by seq) - pg_catalog.pg_column_size(former) as bytes
  from page
)
select seq::text as place, subject as id, former ->> 'topic' as topic, former ->> 'ordering_key' as ordering_key,
  former ->> 'encoding' as encoding, former ->> 'headers' as headers, former ->> 'payload' as payload,
  former ->> 'mark_id' as mark_id, former ->> 'message_id' as message_id, former ->> 'transport' as transport,
  (former ->> 'body')::bytea as body, false as quarantined
from sized
where bytes < :bytesMax::int
order by seq;

-- name: erase.empty_history
-- prepared: no
-- The id is compared too, because a rewrite of the table moves its rows.
with erased as (
  update :schema.outbox_history
  set payload = '', encoding = 'erased', headers = '{}', ordering_key = null
  where ctid = any(:places::text[]::tid[]) and id = any(:ids::uuid[]) and encoding <> 'erased'
    and (select pg_catalog.set_config('lock_timeout', '2s', true)) is not null
  returning id
), audited as (
  insert into :schema.audit (actor, act, subject, reason, detail)
  select :actor::text, 'history.erase', 'messages', :reason::text, pg_catalog.json_build_object('ids', pg_catalog.json_agg(id))::text
  from erased
  having pg_catalog.count(*) > 0
)
select pg_catalog.count(*)::int as erased from erased;

-- name: erase.delete_discarded
-- prepared: no
with erased as (
  delete from :schema.undo
  where subject = any(:ids::text[]) and act in ('outbox.discard', 'inbox.discard') and seq = any(:places::bigint[])
    and (select pg_catalog.set_config('lock_timeout', '2s', true)) is not null
  returning act, subject
), audited as (
  insert into :schema.audit (actor, act, subject, reason)
  select :actor::text, pg_catalog.replace(act, '.discard', '.erase'), subject, :reason::text from erased
)
select pg_catalog.count(*)::int as erased from erased;

-- name: erase.results
-- prepared: no
-- Marks without a result are returned too, because the last row says where the next page begins.
with page as (
  select id, message_id, nullif(result, '') as result from :schema.inbox
  where id >= :first::uuid and id is distinct from :after::uuid
  order by id
  limit :limit::int
), sized as (
  select *, coalesce(
    pg_catalog.sum(pg_catalog.octet_length(result)) over (order by id rows between unbounded preceding and 1 preceding), 0
  ) as bytes
  from page
)
select id::text as place, message_id, result,
  result is not null and (select true from :schema.inbox_waiting waiting where waiting.id = sized.id) as waits
from sized
where bytes < :bytesMax::int
order by sized.id;

-- name: erase.empty_results
-- prepared: no
with erased as (
  update :schema.inbox set result = '', member_digests = null
  where id = any(:places::uuid[]) and result <> ''
    and (select pg_catalog.set_config('lock_timeout', '2s', true)) is not null
  returning id
), audited as (
  insert into :schema.audit (actor, act, subject, reason, detail)
  select :actor::text, 'result.erase', 'messages', :reason::text, pg_catalog.json_build_object('ids', pg_catalog.json_agg(id))::text
  from erased
  having pg_catalog.count(*) > 0
)
select pg_catalog.count(*)::int as erased from erased;
