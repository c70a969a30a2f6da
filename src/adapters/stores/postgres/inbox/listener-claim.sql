-- The claim of a listener. The migration that creates its function explains the answer.

-- name: inbox.claim_next
-- `offset 0` keeps the planner from asking for the pause twice.
select paused, suspects, passed, checked, (claimed).id, (claimed).consumer, (claimed).source, (claimed).message_id,
  (claimed).fingerprint, (claimed).reason, (claimed).attempts, (claimed).override, (claimed).queue, (claimed).topic,
  (claimed).type, (claimed).content_type, (claimed).ordering_key, extract(epoch from (claimed).sent_at) * 1000 as sent_at_ms,
  (claimed).transport, (claimed).body, (claimed).body_id, (claimed).seq, entries::float8,
  extract(epoch from oldest_at) * 1000 as oldest_at_ms
from (
  select exists (
    select from :schema.control where part = 'consumer' and name = :consumer::text and paused_until > pg_catalog.now()
  ) as paused where :schema.refuse_copy() offset 0
) control, :schema.inbox_claim_next(
  :consumer::text, :owner::uuid, :leaseMs::bigint, case when paused then 0 else :limit::int end,
  :among::int, :bytesMax::bigint, :perKey::int,
  :counted::int, :except::uuid[], :types::text[], :mayPass::boolean, :lowWaterMarkMs::float8, :held::uuid[]
);
