-- Operations that run in one transaction.

-- name: operation.open
-- columns: time_limit, xid, pid
-- Limits the transaction's time. Entering PL/pgSQL costs more than these checks, so the function is called only for the
-- unusual cases: a limit of the application's own, a server before version 17, a standby, or a BEGIN that failed.
select
  case
    when pg_catalog.current_setting('transaction_timeout', true) = '0'
      and pg_catalog.current_setting('transaction_read_only') = 'off'
      and pg_catalog.current_setting('transaction_deferrable') = 'on'
    then pg_catalog.set_config('transaction_timeout', :limitMs::text, true)
    else :schema.open(:limitMs::text)
  end as time_limit,
  pg_catalog.pg_current_xact_id() as xid,
  pg_catalog.pg_backend_pid() as pid;

-- name: operation.gate
-- columns: xid, pid
-- The same, and takes the payload's lock, then the key's. If one is held, the function raises the error that names it.
-- A record that row security hides would let the work run again, so `sees_records` raises an error first.
-- The limit is never null. It stands in the condition, because each column of an answer costs server and driver time.
select
  case
    when case
        when pg_catalog.current_setting('transaction_timeout', true) = '0'
          and pg_catalog.current_setting('transaction_read_only') = 'off'
          and pg_catalog.current_setting('transaction_deferrable') = 'on'
        then pg_catalog.set_config('transaction_timeout', :limitMs::text, true)
        else :schema.open(:limitMs::text)
      end is null
      or not :schema.sees_records()
      or not pg_catalog.pg_try_advisory_xact_lock(:payloadLock::bigint)
      or not pg_catalog.pg_try_advisory_xact_lock(:keyLock::bigint)
    then :schema.gate(:id::uuid, :payloadLock::bigint, :keyLock::bigint, :limitMs::text)::xid8
    else pg_catalog.pg_current_xact_id()
  end as xid,
  pg_catalog.pg_backend_pid() as pid;

-- name: operation.gate_lookup
-- A statement of its own, so that its snapshot is taken after the locks (I4). If there is a record, the function raises
-- EO002 for a live one and deletes an expired one. Under SERIALIZABLE a search would conflict with the records of other keys.
select :schema.gate(:id::uuid, :payloadLock::bigint, :keyLock::bigint, :limitMs::text)
where pg_catalog.current_setting('transaction_isolation') = 'serializable'
  or exists (select from :schema.operation where id = :id::uuid);

-- name: operation.gate_search
-- The same for a transaction that is known not to be SERIALIZABLE. It saves the server a tenth of a short transaction's CPU.
select :schema.gate(id, :payloadLock::bigint, :keyLock::bigint, :limitMs::text)
from :schema.operation
where id = :id::uuid;

-- name: operation.record
-- A plain insert, so the primary key decides between two attempts (I1). It writes no row if the work has ended the
-- transaction that was opened for it. The id is null only if BEGIN travels in the same batch.
-- A volatile function such as clock_timestamp would keep the select as a subquery, for which the server sets up all columns of the
-- table a second time.
insert into :schema.operation (
  id, token, state, fingerprint_mode, fingerprint_key, fingerprint, scope,
  outcome_version, outcome, expires_at, response, response_expires_at, member_digests, links
)
select
  :id::uuid, :token::uuid, :state:::schema.operation_state, :fingerprintMode:::schema.operation_fingerprint_mode,
  :fingerprintKey::text, :fingerprint::bytea, :scope::text, :outcomeVersion::smallint,
  :outcome::text, pg_catalog.statement_timestamp() + :retentionMs::float8 * interval '1 millisecond',
  :response::bytea, pg_catalog.statement_timestamp() + :responseRetentionMs::float8 * interval '1 millisecond',
  :memberDigests::bytea, :links::text
where :transactionId::xid8 is null or pg_catalog.pg_current_xact_id_if_assigned() = :transactionId::xid8;

-- name: operation.record_usual
-- The same for the most common kind of record. The server reads a constant once, and a parameter at each run.
insert into :schema.operation (
  id, token, state, fingerprint_mode, fingerprint_key, fingerprint, scope, outcome_version, outcome, expires_at, links
)
select
  :id::uuid, :token::uuid, 'succeeded', 'canonical', :fingerprintKey::text, :fingerprint::bytea, :scope::text, 1,
  :outcome::text, pg_catalog.statement_timestamp() + :retentionMs::float8 * interval '1 millisecond', :links::text
where pg_catalog.pg_current_xact_id_if_assigned() = :transactionId::xid8;

-- name: operation.lookup
-- The live records. If there is none, one row without an id still shows whether the server is a standby.
select
  record.id, record.token, record.state, record.fingerprint_mode, record.fingerprint_key, record.fingerprint,
  record.scope, record.outcome_version, record.outcome, server.standby,
  case when record.response_expires_at > pg_catalog.clock_timestamp() then record.response end as response,
  record.not_applied, record.member_digests,
  (extract(epoch from nullif(record.expires_at, 'infinity') - pg_catalog.clock_timestamp()) * 1000)::int8 as retention_left_ms,
  (extract(epoch from record.lease_until - pg_catalog.clock_timestamp()) * 1000)::int8 as lease_left_ms
from (select pg_catalog.pg_is_in_recovery() as standby) as server
left join :schema.operation as record
  on record.id = any(:ids::uuid[]) and record.expires_at > pg_catalog.clock_timestamp()
where :schema.sees_records();

-- name: operation.lookup_in
-- prepared: no
-- The same in a transaction of the caller, which may be SERIALIZABLE.
select
  id, token, state, fingerprint_mode, fingerprint_key, fingerprint,
  scope, outcome_version, outcome, standby,
  case when response_expires_at > pg_catalog.clock_timestamp() then response end as response,
  not_applied, member_digests,
  (extract(epoch from nullif(expires_at, 'infinity') - pg_catalog.clock_timestamp()) * 1000)::int8 as retention_left_ms,
  (extract(epoch from lease_until - pg_catalog.clock_timestamp()) * 1000)::int8 as lease_left_ms
from (select pg_catalog.pg_is_in_recovery() as standby) as server
left join :schema.operation_find(:id::uuid, false) on expires_at > pg_catalog.clock_timestamp()
where :schema.sees_records();

-- name: operation.finalize
-- prepared: no
-- Makes an operator's provisional outcome final, before a caller gets it (../job/changes.functions.sql).
update :schema.operation
set state = case when not_applied then 'rejected' else 'succeeded' end:: :schema.operation_state, payload = null
where id = :id::uuid and state = 'parked' and not_applied is not null;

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
select :schema.claim(:id::uuid, :payloadLock::bigint, :keyLock::bigint) as answer
where :schema.sees_records();

-- name: operation.remove_expired
-- prepared: no
-- Frees the key for once.statement, which has no gate to do that.
delete from :schema.operation
where id = :id::uuid and expires_at <= pg_catalog.clock_timestamp();
