-- why:      lists the operations of one customer in a period.
-- optional: scope
create index concurrently operation_scope on :schema.operation (scope collate pg_catalog."C", created_at);
