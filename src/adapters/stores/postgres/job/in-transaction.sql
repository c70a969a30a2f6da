-- Before the statements about jobs in the caller's transaction.

-- name: job.transaction_id
-- prepared: no
select pg_catalog.pg_current_xact_id()::text as xid;

-- name: job.discard_plans
-- prepared: no
-- Prepared statements stay, and are planned again at their next use.
do 'begin discard plans; end';
