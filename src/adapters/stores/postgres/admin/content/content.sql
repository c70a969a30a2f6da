-- The bodies of one message, for an operator. An index on the message id would cost every write for a rare question.

-- name: content.sent
-- prepared: no
select 'quarantined' as state, topic, payload, encoding, content_type, headers from :schema.outbox_quarantine where id = :id::uuid
union all
select 'waiting', topic, payload, encoding, content_type, headers from :schema.outbox_parked where id = :id::uuid
union all
select 'waiting', topic, payload, encoding, content_type, headers from :schema.outbox where id = :id::uuid
union all
select 'waiting', topic, payload, encoding, content_type, headers from :schema.outbox_kept where id = :id::uuid
union all
select 'published', topic, payload, encoding, content_type, headers from :schema.outbox_history where id = :id::uuid
limit :limit::int;

-- name: content.waiting
-- prepared: no
select id::text as id, consumer, queue, topic, type, content_type, ordering_key,
  extract(epoch from sent_at) * 1000 as sent_at_ms, transport, body, last_error
from (
  select waiting from :schema.inbox_waiting waiting
  where message_id = :messageId::text and reason <> 'quarantined' order by seq limit :limit::int
) found, :schema.inbox_whole(found.waiting)
order by seq;

-- name: content.quarantined
-- prepared: no
select entry.id::text as id
from :schema.inbox_quarantine entry
where message_id = :messageId::text
order by entry.id
limit :limit::int;

-- name: content.audit
-- prepared: no
insert into :schema.audit (actor, act, subject, reason, detail)
select coalesce(:actor::text, session_user::text), :act::text, subject, :reason::text, :detail::text
from pg_catalog.unnest(:subjects::text[]) as subject
where (select pg_catalog.set_config('lock_timeout', '2s', true)) is not null;
