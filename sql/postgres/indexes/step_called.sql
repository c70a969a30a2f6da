-- why:      reads the calls of one effect in a period. No other statement has this condition, so none takes it for the primary key.
create index concurrently step_called on :schema.step (name, last_attempt_at, operation_id) where key_generation is not null;
