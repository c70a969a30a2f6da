-- The two round trips of an act on a job. ./queue.sql explains `transactionId` and `mark`.

-- name: job.view
-- columns: answer
select :schema.job_view(:query::text::jsonb)::text as answer
where :transactionId::xid8 is null or pg_catalog.pg_current_xact_id_if_assigned() = :transactionId::xid8
  and (:mark::text is null or :mark::text = any(pg_catalog.string_to_array(pg_catalog.current_setting('effectively_once.marks', true), ',')))
  and case when :addsSignal::boolean and pg_catalog.current_setting('transaction_isolation') = 'serializable'
    then :schema.job_signal_turn() else true end;

-- name: job.change
-- columns: answer
select :schema.job_change(:query::text::jsonb, :seen::text, :ids::uuid[], :keyLock::bigint, :changes::text::jsonb) as answer
where (:transactionId::xid8 is null or pg_catalog.pg_current_xact_id_if_assigned() = :transactionId::xid8)
  and (:mark::text is null or :mark::text = any(pg_catalog.string_to_array(pg_catalog.current_setting('effectively_once.marks', true), ',')));
