-- Operations that run in one transaction. The functions that are called here are in sql/postgres/0001_operation.sql.

-- name: operation.gate
-- columns: xid
select :schema.gate(:id::uuid, :payloadLock::bigint, :keyLock::bigint, :limitMs::text) as xid;

-- name: operation.open
-- columns: xid
select :schema.open(:limitMs::text) as xid;

-- name: operation.record
-- A plain insert, so the primary key decides between two attempts (I1). It writes no row if the work has ended the
-- transaction that was opened for it. The id is null only if BEGIN travels in the same batch.
insert into :schema.operation (
  id, token, state, fingerprint_mode, fingerprint_key, fingerprint, scope,
  outcome_version, outcome, expires_at, response, response_expires_at
)
select
  :id::uuid, :token::uuid, :state:::schema.operation_state, :fingerprintMode:::schema.operation_fingerprint_mode,
  :fingerprintKey::text, :fingerprint::bytea, :scope::text, :outcomeVersion::smallint,
  :outcome::text, pg_catalog.clock_timestamp() + :retentionMs::bigint * interval '1 millisecond',
  :response::bytea, pg_catalog.clock_timestamp() + :responseRetentionMs::bigint * interval '1 millisecond'
where :transactionId::xid8 is null or pg_catalog.pg_current_xact_id_if_assigned() = :transactionId::xid8;

-- name: operation.record_usual
-- The same for the most common kind of record. The server reads a constant once, and a parameter at each run.
insert into :schema.operation (
  id, token, state, fingerprint_mode, fingerprint, scope, outcome_version, outcome, expires_at
)
select
  :id::uuid, :token::uuid, 'succeeded', 'canonical', :fingerprint::bytea, :scope::text, 1,
  :outcome::text, pg_catalog.clock_timestamp() + :retentionMs::bigint * interval '1 millisecond'
where pg_catalog.pg_current_xact_id_if_assigned() = :transactionId::xid8;

-- name: operation.lookup
-- The live records. If there is none, one row without an id still shows whether the server is a standby.
select
  record.id, record.token, record.state, record.fingerprint_mode, record.fingerprint_key, record.fingerprint,
  record.scope, record.outcome_version, record.outcome, server.standby,
  case when record.response_expires_at > pg_catalog.clock_timestamp() then record.response end as response,
  record.not_applied,
  (extract(epoch from record.lease_until - pg_catalog.clock_timestamp()) * 1000)::int8 as lease_left_ms
from (select pg_catalog.pg_is_in_recovery() as standby) as server
left join :schema.operation as record
  on record.id = any(:ids::uuid[]) and record.expires_at > pg_catalog.clock_timestamp();

-- name: operation.running
-- prepared: no
-- Whether the lock of the key is held. Trying the lock instead would make a real attempt fail as busy.
select exists (
  select
  from pg_catalog.pg_locks
  where locktype = 'advisory' and granted and objsubid = 1
    and classid = :classId::bigint::oid and objid = :objectId::bigint::oid
    and database = (select oid from pg_catalog.pg_database where datname = pg_catalog.current_database())
) as running;

-- name: operation.lock
-- prepared: no
-- Waits until the transaction of an attempt is over. Takes the payload's lock first, as the gate does.
select pg_catalog.pg_advisory_xact_lock(:payloadLock::bigint), pg_catalog.pg_advisory_xact_lock(:keyLock::bigint);

-- name: operation.token
-- prepared: no
-- The attempt that wrote the record, even if the record has expired.
select
  (select token from :schema.operation where id = :id::uuid) as token,
  pg_catalog.pg_is_in_recovery() as standby;

-- name: operation.claim
-- prepared: no
-- The gate for a transaction of the caller, which a refusal must not abort.
select :schema.claim(:id::uuid, :payloadLock::bigint, :keyLock::bigint) as answer;

-- name: operation.remove_expired
-- prepared: no
-- Frees the key for once.statement, which has no gate to do that.
delete from :schema.operation
where id = :id::uuid and expires_at <= pg_catalog.clock_timestamp();
