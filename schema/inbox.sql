-- Written by `npm run schema` from sql/postgres. To change it, add a migration.

-- From 0003_inbox.sql
-- One row per message a consumer has applied. No check constraints: the server reads each anew for every insert.
create table :schema.inbox (
  -- First 16 bytes of SHA-256 over length-prefixed consumer, source and message id: the only key column.
  id uuid not null,
  consumer text not null,
  -- Namespace of the message id: the CloudEvents source, or what the consumer was told; '' when ids need none.
  source text not null,
  message_id text not null,
  -- SHA-256 of the content, so that the same id with other content is told (R33).
  fingerprint bytea not null,
  handled_at timestamptz not null default clock_timestamp(),
  expires_at timestamptz not null,
  member_digests bytea,
  -- As src/domain/inbox/message/stored-result.ts writes it, or encrypted. Null if the handler has no result, empty if it was erased.
  result text,
  constraint inbox_pkey primary key (id)
);

-- From 0003_inbox.sql
create index inbox_expires_at on :schema.inbox (expires_at);

-- From 0063_shared_bodies.sql
-- The body of an event that several rows of inbox_waiting share. It is deleted with the last of them.
create table :schema.inbox_body (
  id uuid not null,
  -- The rows that have it as `body_id`.
  waiting integer not null,
  body bytea not null,
  constraint inbox_body_pkey primary key (id)
);

-- From 0003_inbox.sql
-- Messages that a person has to look at. Never removed by age.
create table :schema.inbox_quarantine (
  id bigint not null generated always as identity,
  -- Id of the mark the message would have; for a message without identity a hash of its content.
  mark_id uuid not null,
  consumer text not null,
  -- Null = the message has no usable identity.
  message_id text,
  source text not null,
  fingerprint bytea not null,
  reason text not null,
  attempts integer not null default 0,
  queue text not null,
  topic text not null,
  type text,
  content_type text,
  ordering_key text,
  sent_at timestamptz,
  transport text not null,
  body bytea not null,
  last_error text,
  history jsonb not null default '[]'::jsonb,
  received_at timestamptz not null,
  quarantined_at timestamptz not null default clock_timestamp(),
  constraint inbox_quarantine_pkey primary key (id),
  constraint inbox_quarantine_reason check (reason = any (array['no-identity'::text, 'undecodable'::text, 'mismatch'::text, 'expired'::text, 'exhausted'::text, 'refused'::text]))
);

-- From 0003_inbox.sql
create index inbox_quarantine_consumer on :schema.inbox_quarantine (consumer, id);

-- From 0003_inbox.sql
create index inbox_quarantine_mark on :schema.inbox_quarantine (mark_id);

create trigger inbox_copy_body before insert on :schema.inbox_quarantine for each row when (octet_length(new.body) = 0) execute function :schema.inbox_copy_body();

create trigger inbox_free_key after delete on :schema.inbox_quarantine for each row when (old.ordering_key is not null) execute function :schema.inbox_free_key();

-- From 0003_inbox.sql
-- Highest version seen of each entity, per consumer (R35).
create table :schema.inbox_version (
  -- First 16 bytes of SHA-256 over length-prefixed consumer and entity.
  id uuid not null,
  consumer text not null,
  entity text not null,
  version bigint not null,
  updated_at timestamptz not null default clock_timestamp(),
  constraint inbox_version_pkey primary key (id)
);

-- From 0003_inbox.sql
-- Messages that were taken off the broker and are not applied yet: failed and due later, without a handler, stopped
-- behind another message of their key, or claimed by a consumer right now. Everything needed to deliver them again.
create table :schema.inbox_waiting (
  id uuid not null,
  -- Order of arrival; the order of redelivery inside one ordering key.
  seq bigint not null generated always as identity,
  consumer text not null,
  source text not null,
  message_id text not null,
  fingerprint bytea not null,
  reason text not null,
  -- Counted when claimed, not when failed: a message that ends its process is counted too (I15).
  attempts integer not null default 0,
  -- When it may be claimed; while claimed, when the claim ends by itself.
  due_at timestamptz not null,
  -- The claim: a random UUID of the consumer instance; null = not claimed. With attempts it is the fence.
  owner uuid,
  -- An operator's word that a mark past its retention does not stop this message (B81).
  override boolean not null default false,
  -- The delivery as it was received.
  queue text not null,
  topic text not null,
  type text,
  content_type text,
  ordering_key text,
  sent_at timestamptz,
  transport text not null,
  body bytea not null,
  last_error text,
  history jsonb not null default '[]'::jsonb,
  created_at timestamptz not null default clock_timestamp(),
  member_digests bytea,
  -- A due row may sleep while an earlier row of its key has its id in `wakes`. Its `due_at` is then 'epoch', below the part of
  -- the index that a claim reads. One transaction writes both rows, so a delete of the earlier row either sees that the later one
  -- sleeps, or fails to serialize.
  wakes uuid,
  -- If set, `body` is empty, and `transport` begins with a mark. The function inbox_whole gives the row its content.
  body_id uuid,
  constraint inbox_waiting_pkey primary key (id),
  constraint inbox_waiting_attempts check (attempts >= 0),
  -- `quarantined`: the message is in inbox_quarantine, and this row keeps its place in its key. It sleeps until a person decides.
  constraint inbox_waiting_reason check (reason = any (array['failed'::text, 'no-handler'::text, 'behind'::text, 'claimed'::text, 'redriven'::text, 'quarantined'::text])) not valid
);

-- From 0003_inbox.sql
create index inbox_waiting_due on :schema.inbox_waiting (consumer, due_at);

-- From 0003_inbox.sql
create index inbox_waiting_key on :schema.inbox_waiting (consumer, ordering_key, seq) where ordering_key is not null;

-- From 0017_inspection.sql
-- The condition is always true. Only statements that repeat it can use the index, so claims keep their own.
create index inbox_waiting_oldest on :schema.inbox_waiting (consumer, seq) where seq > 0;

-- From 0024_inbox_sleep.sql
-- A row whose type has no handler sleeps with a `due_at` of 1900, until a claim lists that type. Only this index has the
-- collation, so a statement that names it can use no other.
create index inbox_waiting_unhandled on :schema.inbox_waiting (consumer collate "C", type, seq) where (due_at <= '1900-01-01 00:00:00+00'::timestamptz) is true;

create constraint trigger inbox_leave_body after delete or update of body_id on :schema.inbox_waiting deferrable initially deferred for each row when (old.body_id is not null) execute function :schema.inbox_leave_body();

-- From 0024_inbox_sleep.sql
create trigger inbox_wake_next after delete on :schema.inbox_waiting for each row when (old.wakes is not null) execute function :schema.inbox_wake_next();

-- From 0024_inbox_sleep.sql
-- After a move of the database, a new `seq` may put a row behind the one that it has to wake. Deferred, because `renumber`
-- finds its rows by their places, which a wake-up changes.
create constraint trigger inbox_wake_renumbered after update of seq on :schema.inbox_waiting deferrable initially deferred for each row when (old.wakes is not null) execute function :schema.inbox_wake_next();
