-- 0031_process.sql (postgres)
-- why:        an idle worker or consumer left no trace, and a replay writes nothing, so operators saw neither processes nor rates.
-- lock:       none on existing objects.
-- compatible: yes, the previous release ignores the table.

-- One row a minute for each process. refuse_hidden_rows leaves it out, because no guarantee depends on it.
create table :schema.process (
  at timestamptz not null default pg_catalog.clock_timestamp(),
  id uuid not null,
  -- JSON text.
  sample text not null,
  constraint process_pkey primary key (at, id)
);
