-- The claim of a listener. The migration that creates its function explains the answer.

-- name: inbox.claim_next
select suspects, passed, checked, (claimed).id, (claimed).consumer, (claimed).source, (claimed).message_id,
  (claimed).fingerprint, (claimed).reason, (claimed).attempts, (claimed).override, (claimed).queue, (claimed).topic,
  (claimed).type, (claimed).content_type, (claimed).ordering_key, extract(epoch from (claimed).sent_at) * 1000 as sent_at_ms,
  (claimed).transport, (claimed).body, (claimed).seq
from :schema.inbox_claim_next(
  :consumer::text, :owner::uuid, :leaseMs::bigint, :limit::int, :among::int, :bytesMax::bigint, :perKey::int,
  :counted::int, :except::uuid[], :types::text[], :mayPass::boolean
);
