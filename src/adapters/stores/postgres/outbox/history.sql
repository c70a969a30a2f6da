-- The history has no key, so a place is a `ctid`. The id is compared too, because a rewrite of the table moves its rows.
-- An application may use one id twice, so the audit's detail has the topic and the time of an event.

-- name: history.page
-- prepared: no
-- An event that was sent again has a new `seq`, but its first `created_at`. The condition on `published_at` is for the index.
with page as materialized (
  select ctid, seq, id, topic, ordering_key, encoding, created_at, published_at,
    pg_catalog.floor(extract(epoch from created_at) * 1000000)::bigint as created_us
  from :schema.outbox_history
  where (:ids::uuid[] is null or id = any(:ids::uuid[])) and (:topic::text is null or topic = :topic::text)
    and (created_at, seq) > ('epoch'::timestamptz + :afterUs::bigint * interval '1 microsecond', :afterSeq::bigint)
    and published_at > 'epoch'::timestamptz + :afterUs::bigint * interval '1 microsecond' - interval '1 hour'
    and created_at < 'epoch'::timestamptz + :toMs::bigint * interval '1 millisecond'
  order by created_at, seq
  limit :limit::int
)
select ctid::text as tid, seq::text as seq, id::text as id, topic, ordering_key, encoding, created_us::text as created_us,
  pg_catalog.floor(extract(epoch from published_at) * 1000)::bigint::text as published_ms,
  :reason::text is not null and exists (
    select from :schema.audit
    where pg_catalog.left(subject, 36) = page.id::text and act = 'history.resend' and reason = :reason::text
      and detail = pg_catalog.json_build_object('topic', page.topic, 'createdAtMs', page.created_us / 1000)::text
    offset 0
  ) as is_resent
from page
order by page.created_at, page.seq;

-- name: history.payloads
-- prepared: no
select ctid::text as tid, id::text as id, payload from :schema.outbox_history where ctid = any(:tids::text[]::tid[]);

-- name: history.resend
-- prepared: no
-- The delete decides between two runs, and between a run and an erasure. The row gets a new `seq`, because no sequence is
-- lifted over the history after a move of the database.
with moved as (
  delete from :schema.outbox_history history
  where ctid = any(:tids::text[]::tid[]) and id = (:ids::uuid[])[pg_catalog.array_position(:tids::text[]::tid[], ctid)]
    and encoding <> 'erased' and (select pg_catalog.set_config('lock_timeout', '2s', true)) is not null
    and not exists (
      select from :schema.audit
      where pg_catalog.left(subject, 36) = history.id::text and act = 'history.resend' and reason = :reason::text
        and detail = pg_catalog.json_build_object(
          'topic', history.topic, 'createdAtMs', pg_catalog.floor(extract(epoch from history.created_at) * 1000)::bigint
        )::text
      offset 0
    )
  returning ctid as tid, history.*
), added as (
  insert into :schema.outbox (lane, id, topic, ordering_key, payload, encoding, content_type, headers, created_at)
  select lane, id, topic, ordering_key, payload, encoding, content_type, headers, created_at
  from moved
  order by created_at, seq
), audited as (
  insert into :schema.audit (actor, act, subject, reason, detail)
  select :actor::text, 'history.resend', id::text, :reason::text, pg_catalog.json_build_object(
    'topic', topic, 'createdAtMs', pg_catalog.floor(extract(epoch from created_at) * 1000)::bigint
  )::text
  from moved
)
select tid::text as tid, id::text as id from moved;
