-- why:      finds a call by the id in its result. Null is included, so that a search notices the results of earlier releases.
create index concurrently step_result_id on :schema.step (id_hash, created_at)
  where delivery is not null and result is not null and id_hash is distinct from 0;
