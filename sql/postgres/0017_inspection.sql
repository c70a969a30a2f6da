-- 0017_inspection.sql (postgres)
-- why:        the oldest message of a consumer, a parked event with a given id and the acts on one operation were found by
--             reading the whole table, which is largest during a standstill.
-- lock:       SHARE on inbox_waiting, outbox_parked and audit while the indexes are built; their writers wait.
-- compatible: yes, only indexes are added.

-- The condition is always true. Only statements that repeat it can use the index, so claims keep their own.
create index inbox_waiting_oldest on :schema.inbox_waiting (consumer, seq) where seq > 0;
create index outbox_parked_id on :schema.outbox_parked (id);
-- The subject of an act on an operation begins with its id.
create index audit_subject on :schema.audit (pg_catalog.left(subject, 36));
