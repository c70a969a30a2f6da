-- Written by `npm run schema` from sql/postgres. To change it, add a migration.

-- From 0006_ledger.sql
create table :schema.ledger_entry (
  seq bigint not null generated always as identity,
  -- The caller's name of what happened; posting it again changes nothing.
  id text collate "C" not null,
  -- SHA-256 over the content, so that another content under the same id is told.
  fingerprint bytea not null,
  -- seq of the entry that this one undoes.
  reverses bigint,
  -- How many movements it has; with it none can be added later.
  lines integer not null,
  note text,
  -- Set by the trigger below, whatever is given.
  recorded_at timestamptz not null,
  constraint ledger_entry_pkey primary key (seq),
  constraint ledger_entry_id unique (id),
  constraint ledger_entry_named check (octet_length(id) >= 1 and octet_length(id) <= 255 and lines > 0),
  constraint ledger_entry_reversed foreign key (reverses) references :schema.ledger_entry(seq)
) with (autovacuum_vacuum_insert_scale_factor=0.02);

-- From 0006_ledger.sql
create index ledger_entry_recorded on :schema.ledger_entry (recorded_at);

-- From 0006_ledger.sql
-- An entry is undone at most once, whoever tries at the same time.
create unique index ledger_entry_reverses on :schema.ledger_entry (reverses) where reverses is not null;

-- From 0006_ledger.sql
create trigger ledger_entry_keep before delete or update or truncate on :schema.ledger_entry for each statement execute function :schema.ledger_refuse();
alter table :schema.ledger_entry enable always trigger ledger_entry_keep;

-- From 0006_ledger.sql
create constraint trigger ledger_entry_moved after insert on :schema.ledger_entry deferrable initially deferred for each row execute function :schema.ledger_moved();

-- From 0021_moves.sql
create trigger ledger_entry_numbered before insert on :schema.ledger_entry for each row execute function :schema.ledger_numbered();

-- From 0020_ledger_reversal.sql
-- Deferred, because the movements are inserted after their entry.
create constraint trigger ledger_entry_opposite after insert on :schema.ledger_entry deferrable initially deferred for each row when (new.reverses is not null) execute function :schema.ledger_opposite();

-- From 0006_ledger.sql
create trigger ledger_entry_record before insert on :schema.ledger_entry for each row execute function :schema.ledger_record();

-- From 0006_ledger.sql
create table :schema.ledger_movement (
  entry bigint not null,
  line integer not null,
  account text collate "C" not null,
  currency text collate "C" not null,
  -- Minor units. The lowest value has no counterpart, so it could not be reversed.
  amount bigint not null,
  -- That of the entry: a balance as of an instant reads one index.
  recorded_at timestamptz not null,
  constraint ledger_movement_pkey primary key (entry, line),
  constraint ledger_movement_entry foreign key (entry) references :schema.ledger_entry(seq),
  constraint ledger_movement_moves check (amount <> 0 and amount > '-9223372036854775808'::bigint),
  constraint ledger_movement_named check (octet_length(account) >= 1 and octet_length(account) <= 255 and octet_length(currency) >= 1 and octet_length(currency) <= 32)
) with (autovacuum_vacuum_insert_scale_factor=0.02);

-- From 0006_ledger.sql
-- Autovacuum after few inserts keeps its pages marked as visible to all, so that sums read the index alone.
create index ledger_movement_sum on :schema.ledger_movement (account, currency, recorded_at) include (amount);

-- From 0006_ledger.sql
create trigger ledger_movement_balanced after insert on :schema.ledger_movement referencing new table as added for each statement execute function :schema.ledger_balanced();

-- From 0006_ledger.sql
create trigger ledger_movement_keep before delete or update or truncate on :schema.ledger_movement for each statement execute function :schema.ledger_refuse();
alter table :schema.ledger_movement enable always trigger ledger_movement_keep;
