-- why:      finds a published message by its id.
create index concurrently outbox_history_id on :schema.outbox_history (id);
