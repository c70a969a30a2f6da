-- 0035_repeat.sql (postgres)
-- why:        a replay, a refused repeat and a duplicate left no trace, so an operator could not tell whether a caller had retried.
-- lock:       none on existing objects.
-- compatible: yes, the previous release ignores the table.

-- Counts, written later and as best effort. refuse_hidden_rows leaves it out, because no guarantee depends on it.
create table :schema.repeat (
  -- The id of an operation, or a hash of the id of a message.
  id uuid not null,
  part text not null,
  event text not null,
  -- The consumer, or empty.
  name text not null,
  count bigint not null,
  first_at timestamptz not null,
  last_at timestamptz not null,
  constraint repeat_pkey primary key (id, part, event, name)
);

create index repeat_last_at on :schema.repeat (last_at);
