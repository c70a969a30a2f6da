-- why:      lists the operations of one customer in a period. Its condition holds for every row, but only a statement that compares
--           the scope implies it. So statistics of an empty table cannot lead other statements here by `created_at` alone.
-- optional: scope
create index concurrently operation_scope on :schema.operation (scope collate pg_catalog."C", created_at) where scope is not null;
