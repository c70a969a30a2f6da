-- why:      finds the few calls that began in a period and were repeated after it, without reading all later ones.
create index concurrently step_called_again on :schema.step (name, last_attempt_at, operation_id) where attempts > 1;
