-- Where a message is. One statement for each table, because a role may lack the right to read some of them.

-- name: find.pending
-- prepared: no
select id::text as id, topic, extract(epoch from created_at) * 1000 as at_ms
from (
  (select id, topic, created_at from :schema.outbox order by lane, seq limit :pendingMax::int)
  union all
  (select id, topic, created_at from :schema.outbox_kept order by lane, seq limit :pendingMax::int)
) front
where id = any(:ids::uuid[]);

-- name: find.more_pending
-- prepared: no
(select lane from :schema.outbox order by lane, seq offset :pendingMax::int limit 1)
union all
(select lane from :schema.outbox_kept order by lane, seq offset :pendingMax::int limit 1);

-- name: find.parked
-- prepared: no
select id::text as id, topic, reason, attempts, /* data */ last_error, extract(epoch from created_at) * 1000 as at_ms,
  extract(epoch from next_at) * 1000 as due_at_ms
from :schema.outbox_parked
where id = any(:ids::uuid[]);

-- name: find.unsendable
-- prepared: no
select id::text as id, topic, reason, attempts, /* data */ last_error, extract(epoch from quarantined_at) * 1000 as at_ms,
  extract(epoch from created_at) * 1000 as created_at_ms
from :schema.outbox_quarantine
where id = any(:ids::uuid[]);

-- name: find.published
-- prepared: no
select id::text as id, topic, extract(epoch from published_at) * 1000 as at_ms,
  extract(epoch from created_at) * 1000 as created_at_ms
from :schema.outbox_history
where id = any(:ids::uuid[]);

-- name: find.waiting
-- prepared: no
select id::text as id, topic, reason, attempts, /* data */ last_error, extract(epoch from created_at) * 1000 as at_ms,
  extract(epoch from due_at) * 1000 as due_at_ms, (owner is not null and due_at > pg_catalog.now())::text as is_claimed
from :schema.inbox_waiting
where id = any(:ids::uuid[]) and reason <> 'quarantined';

-- name: find.quarantined
-- prepared: no
select mark_id::text as id, id::text as entry_id, topic, reason, attempts, /* data */ last_error,
  extract(epoch from quarantined_at) * 1000 as at_ms, extract(epoch from received_at) * 1000 as created_at_ms
from :schema.inbox_quarantine
where mark_id = any(:ids::uuid[]);

-- name: find.applied
-- prepared: no
select id::text as id, extract(epoch from handled_at) * 1000 as at_ms
from :schema.inbox
where id = any(:ids::uuid[]);

-- name: find.recipients_waiting
-- prepared: no
-- The recursion takes one step through the index for each consumer.
with recursive consumers as (
  (select consumer, source from :schema.inbox_waiting order by consumer, due_at limit 1)
  union all
  select next.* from consumers, lateral (
    select consumer, source from :schema.inbox_waiting where consumer > consumers.consumer order by consumer, due_at limit 1
  ) next
)
select consumer, source, pg_catalog.count(*) as seen
from (select consumer, source from :schema.inbox_waiting order by id limit :rows::int) sample
group by consumer, source
union all
(select consumer, source, 0 from consumers limit :rows::int);

-- name: find.recipients_quarantined
-- prepared: no
with recursive consumers as (
  (select consumer, source from :schema.inbox_quarantine order by consumer, id limit 1)
  union all
  select next.* from consumers, lateral (
    select consumer, source from :schema.inbox_quarantine where consumer > consumers.consumer order by consumer, id limit 1
  ) next
)
select consumer, source, pg_catalog.count(*) as seen
from (select consumer, source from :schema.inbox_quarantine order by mark_id limit :rows::int) sample
group by consumer, source
union all
(select consumer, source, 0 from consumers limit :rows::int);

-- name: find.recipients_applied
-- prepared: no
select consumer, source, pg_catalog.count(*) as seen
from (select consumer, source from :schema.inbox order by id limit :rows::int) sample
group by consumer, source
union all
select distinct consumer, source, 0
from (select consumer, source from :schema.inbox order by expires_at desc limit :rows::int) newest;

-- name: find.acts
-- prepared: no
select act, subject, actor, reason, detail, extract(epoch from at) * 1000 as at_ms
from (
  select seq, at, act, subject, actor, reason, detail from :schema.audit
  where pg_catalog.left(subject, 36) = any(array(select pg_catalog.left(given, 36) from unnest(:subjects::text[]) given))
    and subject = any(:subjects::text[])
  offset 0
) named
order by seq desc
limit :limit::int;
