-- why:      finds a call by its reference. Null is included, so that a search notices the calls of earlier releases.
create index concurrently step_reference on :schema.step (reference_hash, created_at)
  where facts is not null and reference_hash is distinct from 0;
