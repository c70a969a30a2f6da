-- Written by `npm run schema` from sql/postgres. To change it, add a migration.

-- From 0005_job.sql
create type :schema.step_state as enum ('intended', 'done', 'refused', 'unknown');

-- From 0005_job.sql
create type :schema.step_type as enum ('transaction', 'effect', 'memo');

-- From 0005_job.sql
create table :schema.step (
  -- Steps go with their operation, so a key that is used again never meets the steps of its former life.
  operation_id uuid not null,
  name text not null,
  -- Place in the order in which the handler started its steps.
  "position" integer not null,
  type :schema.step_type not null,
  state :schema.step_state not null,
  result_version smallint not null,
  -- JSON text; null when there is none.
  result text,
  -- Fence of the owner that wrote it last.
  fence bigint not null,
  created_at timestamptz not null default clock_timestamp() + '00:00:00.000001'::interval,
  -- From here on effects only. The request is sent as it stands here on every attempt (I10).
  delivery text,
  request text,
  request_hash text,
  provider_key text,
  key_generation smallint,
  attempts smallint,
  looks smallint,
  first_attempt_at timestamptz,
  last_attempt_at timestamptz,
  unknown_since timestamptz,
  -- Keys that were sent to the provider before provider_key.
  former_keys text[],
  -- The attempt whose call gave the result. Null: reconcile, a webhook or a person has told it, or the previous release wrote it.
  answered_attempt smallint,
  -- JSON without data of users (src/domain/effect/repair-evidence.ts).
  evidence text,
  -- The option `facts` of an effect, for a comparison with a statement (R51): JSON text, encrypted like the request.
  facts text,
  -- A person has accepted that the statement has this many rows for the call.
  accounted_rows smallint,
  links text,
  -- `settled`, or the cause for which a rejection leaves the step (src/contracts/store/effect/uncompensated-steps.ts). Null: no owner has judged it.
  verdict text,
  -- true: an operator has allowed its operation to continue although the code has another request for this call.
  may_change boolean,
  -- Of `facts.reference` (src/domain/stored/call-hashes.ts). 0: there is none. Null with facts: an earlier release stored them.
  reference_hash bigint,
  -- The same for the provider's id in the result of a call.
  id_hash bigint,
  -- The hashes of the ids whose proofs have listed this call. They are on the step, so that erasure and purge remove them.
  extra_hashes bigint[],
  constraint step_pkey primary key (operation_id, name),
  constraint step_operation_id_fkey foreign key (operation_id) references :schema.operation(id) on delete cascade
);

-- From indexes/step_called.sql
-- why:      reads the calls of one effect in a period. No other statement has this condition, so none takes it for the primary key.
create index step_called on :schema.step (name, last_attempt_at, operation_id) where key_generation is not null;

-- From indexes/step_called_again.sql
-- why:      finds the few calls that began in a period and were repeated after it, without reading all later ones.
create index step_called_again on :schema.step (name, last_attempt_at, operation_id) where attempts > 1;

-- From 0010_unaccounted.sql
create index step_former_keys on :schema.step using gin (former_keys) where former_keys is not null;

-- From 0005_job.sql
-- A webhook names an effect by the key that the provider was given.
create index step_provider_key on :schema.step (provider_key) where provider_key is not null;

-- From indexes/step_reference.sql
-- why:      finds a call by its reference. Null is included, so that a search notices the calls of earlier releases.
create index step_reference on :schema.step (reference_hash, created_at) where facts is not null and reference_hash is distinct from 0;

-- From indexes/step_result_id.sql
-- why:      finds a call by the id in its result. Null is included, so that a search notices the results of earlier releases.
create index step_result_id on :schema.step (id_hash, created_at) where delivery is not null and result is not null and id_hash is distinct from 0;

-- From 0056_restore.sql
-- Deferred, because the events are stored after their step.
create constraint trigger step_doubt_events after insert on :schema.step deferrable initially deferred for each row when (new.links is not null) execute function :schema.step_doubt_events();

-- From 0043_call_hashes.sql
create trigger step_erase_facts before update of request_hash on :schema.step for each row when (new.request_hash = ''::text) execute function :schema.step_erase_facts();

-- From 0010_unaccounted.sql
-- A key without a first attempt was never sent.
create trigger step_keep_key before update of provider_key on :schema.step for each row when (old.provider_key <> new.provider_key and old.first_attempt_at is not null) execute function :schema.step_keep_key();

-- From 0010_unaccounted.sql
-- What has happened at a provider, or may have, without an outcome that accounts for it. No foreign key: it waits for a person
-- also when its operation is past its retention.
create table :schema.unaccounted (
  operation_id uuid not null,
  name text not null,
  provider_key text not null,
  -- When the effect began: a key of ours can have several lives.
  begun_at timestamptz not null,
  scope text not null,
  -- false: it may have happened.
  applied boolean not null,
  found_at timestamptz not null default clock_timestamp(),
  -- When a person has accounted for it, or it was proven that it has not happened.
  accounted_at timestamptz,
  -- Null: the call happened in addition to the recorded one. With a cause, begun_at is the start of the operation, so that neither a
  -- proof nor a comparison takes the row for an extra call.
  cause text,
  constraint unaccounted_pkey primary key (operation_id, name, provider_key, begun_at)
);

-- From indexes/unaccounted_key.sql
-- why:      `account` finds its call by this key, and a bulk act would otherwise read the whole list for each call.
create index unaccounted_key on :schema.unaccounted (provider_key);

-- From 0010_unaccounted.sql
create index unaccounted_open on :schema.unaccounted (found_at) where accounted_at is null;
