-- 0067_job_limits.sql (postgres)
-- why:        only a whole kind could have priority or a rate, and all its tenants had the same numbers.
-- lock:       ACCESS EXCLUSIVE on operation, catalog only; ACCESS EXCLUSIVE on control, which is small and is read once.
-- compatible: yes, the previous release ignores the columns, and reads no row of the new parts.

alter table :schema.control
  -- The rows `tenant` and `turn` are named like the hold of a scope. The first has the numbers of kind.setLimit, in per_scope and
  -- turn_ms. Claims write the second, so they never wait for a transaction that sets a limit. A row `note` is named by
  -- a kind, a space and a fact about its code.
  drop constraint control_part,
  add constraint control_part check (part in ('kind', 'consumer', 'scope', 'tenant', 'turn', 'note')),
  add column scope text,
  -- The time between two turns: of a tenant, or of the kind and of each of its scopes, as the last claim has brought them.
  add column turn_ms double precision,
  add column scope_turn_ms double precision,
  -- The last turn that the scope has taken.
  add column turn_at timestamptz;

alter table :schema.operation
  -- While the job is due, claims count it as so much older. Null without a head start of its own.
  add column head_start_ms bigint;
