-- Written by `npm run schema` from sql/postgres. To change it, add a migration.

-- From 0001_operation.sql
create type :schema.operation_fingerprint_mode as enum ('canonical', 'raw', 'parsed');

-- From 0001_operation.sql
-- Enums and no check constraints: the server reads every check of a table anew for each INSERT, and three of them cost
-- as much as the row itself.
-- Transactions write 'succeeded' and 'rejected' only; the other states belong to leased operations (0005_job.sql).
create type :schema.operation_state as enum ('succeeded', 'rejected', 'processing', 'unknown', 'parked');

-- From 0001_operation.sql
create table :schema.operation (
  -- First 16 bytes of SHA-256 over length-prefixed scope and key: the only key column.
  id uuid not null,
  -- The attempt that wrote the row; an ambiguous COMMIT is decided by comparing it.
  token uuid not null,
  state :schema.operation_state not null,
  -- How the fingerprint was made: canonical, raw, parsed.
  fingerprint_mode :schema.operation_fingerprint_mode not null,
  -- Id of the secret when the fingerprint is keyed; null when it is a plain SHA-256.
  fingerprint_key text,
  fingerprint bytea not null,
  -- JSON list of the scope's parts, for listing and erasing by tenant.
  scope text not null,
  -- Format of outcome; readers know every earlier one.
  outcome_version smallint not null,
  -- JSON text (never jsonb, which refuses U+0000); null = the work returned nothing.
  outcome text,
  created_at timestamptz not null default clock_timestamp(),
  expires_at timestamptz not null,
  -- Envelope of headers and body, encrypted or not; its first byte is the version of its format.
  response bytea,
  -- From then on the response is not given out, whether or not it has been erased.
  response_expires_at timestamptz,
  -- Number of ownerships so far. Null for records of transactions. Unfinished rows never expire (expires_at infinity).
  fence bigint,
  -- Database time until which the owner can be silent; null when nobody holds it.
  lease_until timestamptz,
  -- When a worker may take it: the end of the lease, or of a backoff; null when no worker will. Always null for bare
  -- closures.
  due_at timestamptz,
  -- Claims whose end nobody has reported (I15), and attempts that reported a failure.
  claims smallint,
  failures smallint,
  -- The defined kind, the version of the code that started it and what its handler gets; null kind = a closure.
  kind text,
  kind_version integer,
  payload text,
  -- Why it waits or is parked.
  reason text,
  -- true: a person has proven that it was never applied.
  not_applied boolean,
  -- true: one of its effects was resolved while an owner worked. It is then due again when it is given back as unknown:
  -- the owner may have looked before the proof came.
  resolved boolean,
  -- The job before this one, which has to end first.
  behind uuid,
  -- Encrypted with a fingerprint secret; null without one (src/fingerprint/members/encrypted-digests.ts).
  member_digests bytea,
  -- `traceparent`, and after a space `tracestate`; null without a tracer.
  trace text,
  -- src/domain/transaction/links.ts has the formats. Each link is stored at both ends, so neither needs an index.
  links text,
  started_by text,
  -- Set while a rejected job is listed as refused: unread, read or half-done (src/contracts/store/effect/refused-work.ts).
  refused text,
  refused_at timestamptz,
  -- The run that a redrive has started for this refused job.
  rerun uuid,
  -- true: an attempt had called op.onRejected when it gave the job back.
  compensates boolean,
  -- The job that has replaced this one, which is cancelled only to find out whether it has a compensation.
  replaced_by text,
  -- Failed attempts that do not count towards failuresMax. Like waiting_since, it is void while failures is 0.
  excused integer,
  -- Since then each attempt has ended with a provider that was throttling or down.
  waiting_since timestamptz,
  -- The retention of a job's kind at its start, for an operator who ends the job. Null if an earlier release started it.
  retention_ms bigint,
  -- The memo that will end the wait in which the job was given back (src/contracts/store/job/signal.ts).
  waits_for text,
  -- The job waits while this equals due_at. So every claim, signal, cancel and outcome ends the wait, in every release.
  waits_until timestamptz,
  -- The number of signals that it has taken; null if none.
  signals smallint,
  -- The names of the signals that were answered with `ended` while the job was unfinished.
  late_signals text[],
  -- The job stands in the line of its scope while this equals due_at. So every write of due_at, in every release, moves it to line 0,
  -- where it waits for its time. Null if it was started without limit.perScope.
  lined_at timestamptz,
  causes text,
  parent uuid,
  parent_start_ms bigint,
  -- true: it was started with whenCancelled: 'compensate'.
  compensates_early boolean,
  -- While the job is due, claims count it as so much older. Null without a head start of its own.
  head_start_ms bigint,
  constraint operation_pkey primary key (id)
);

-- From 0005_job.sql
-- Each kind and version has a row of its own to wait in: jobs that no worker of this release knows are in nobody's way.
create index operation_due on :schema.operation (kind, kind_version, due_at) where due_at is not null;

-- From 0004_response.sql
-- Of an expression and not of both columns: one index to keep at each insert, and an erased answer leaves it. What is
-- unfinished never expires and is not in it (0005_job.sql).
create index operation_expiry on :schema.operation (least(expires_at, response_expires_at)) where expires_at < 'infinity'::timestamptz;

-- From indexes/operation_line.sql
-- why:      finds the next scope with a due job in a kind with limit.perScope. Other kinds have no entry in it.
create index operation_line on :schema.operation (kind, kind_version, :schema.job_line(scope, lined_at = due_at), timezone('UTC'::text, due_at)) where lined_at is not null and due_at is not null;

-- From indexes/operation_overtaking.sql
-- why:      finds the jobs that have a head start, or stand in line for a further attempt. Other jobs have no entry in it.
create index operation_overtaking on :schema.operation (:schema.job_overtakes_by(head_start_ms, fence > 0 and lined_at = due_at), kind, kind_version, :schema.job_line(scope, lined_at is not null), :schema.job_rank(due_at, head_start_ms), timezone('UTC'::text, due_at)) where (head_start_ms is not null or fence > 0 and lined_at = due_at) and due_at is not null;

-- From indexes/operation_parent.sql
-- why:      finds the children and refunds of a job. A job that a request has started has no entry in it.
create index operation_parent on :schema.operation (parent) where parent is not null;

-- From indexes/operation_refused.sql
-- why:      lists the jobs that a provider has refused, oldest first.
create index operation_refused on :schema.operation (refused_at, id) where refused_at is not null;

-- From indexes/operation_scope.sql
-- why:      lists the operations of one customer in a period. Its condition holds for every row, but only a statement that compares
--           the scope implies it. So statistics of an empty table cannot lead other statements here by `created_at` alone.
-- optional: scope
create index operation_scope on :schema.operation (scope collate "C", created_at) where scope is not null;

-- From indexes/operation_troubled.sql
-- why:      finds failed jobs and abandoned requests among any number of healthy jobs, which have no entry in it.
create index operation_troubled on :schema.operation (due_at, created_at) where state = 'processing':: :schema.operation_state and (due_at is null or failures > 0 or claims > 2);

-- From 0005_job.sql
-- What is unfinished, by state and oldest first, for people. Only unfinished rows never expire.
create index operation_unfinished on :schema.operation (state, created_at, id) where expires_at = 'infinity'::timestamptz;

-- From 0036_left_steps.sql
-- Fires for a rejection and for its undo. Both set the payload, which a claim or a renewal does not.
create trigger operation_ended after update of payload on :schema.operation for each row when (new.state = 'rejected':: :schema.operation_state and old.state <> 'rejected':: :schema.operation_state or old.not_applied and new.not_applied is null) execute function :schema.operation_ended();

-- From 0045_signal.sql
create trigger operation_left_signals after update of payload on :schema.operation for each row when (new.signals is not null) execute function :schema.operation_left_signals();

-- From 0015_route.sql
create table :schema.route (
  -- Last part of the scope of the route's operations: `POST /orders/:id/pay`.
  name text not null,
  -- The same without its spelling: `POST /orders/{}/pay`. Null for the names found below, of which one route may have several.
  identity text,
  created_at timestamptz not null default clock_timestamp(),
  constraint route_pkey primary key (name),
  constraint route_identity_key unique (identity)
);

-- From 0012_reference.sql
-- Secrets that belong to this database and not to a configuration.
create table :schema.secret (
  name text not null,
  value bytea not null,
  -- Operations older than this may still be asked for by the name that the previous release gave them.
  created_at timestamptz not null default clock_timestamp(),
  constraint secret_pkey primary key (name)
);
