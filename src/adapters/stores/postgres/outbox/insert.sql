-- The messages of one work, sent together with its COMMIT.
--
-- `seq` is drawn after the work's own statements, and so after the locks that serialise the writers of one ordering key.
-- The order of `seq` is therefore the order of their commits (I8).
--
-- No row is written if the work has ended the transaction that was opened for it. The transaction's id is null only if
-- BEGIN travels in the same batch.

-- name: outbox.insert_one
insert into :schema.outbox (lane, id, topic, ordering_key, payload, encoding, content_type, headers)
select
  :lane::smallint, :id::uuid, :topic::text, :orderingKey::text, :payload::text,
  :encoding::text, :contentType::text, :headers::text
where :transactionId::xid8 is null or :transactionId::xid8 = pg_catalog.pg_current_xact_id_if_assigned();

-- name: outbox.insert
-- The rows are sorted before `seq` is drawn, so they keep the order of the arrays.
insert into :schema.outbox (lane, id, topic, ordering_key, payload, encoding, content_type, headers)
select lane, id, topic, ordering_key, payload, encoding, content_type, headers
from rows from (
  pg_catalog.unnest(:lanes::smallint[]),
  pg_catalog.unnest(:ids::uuid[]),
  pg_catalog.unnest(:topics::text[]),
  pg_catalog.unnest(:orderingKeys::text[]),
  pg_catalog.unnest(:payloads::text[]),
  pg_catalog.unnest(:encodings::text[]),
  pg_catalog.unnest(:contentTypes::text[]),
  pg_catalog.unnest(:headers::text[])
) with ordinality as message (lane, id, topic, ordering_key, payload, encoding, content_type, headers, position)
where :transactionId::xid8 is null or :transactionId::xid8 = pg_catalog.pg_current_xact_id_if_assigned()
order by position;

-- name: outbox.mark
-- prepared: no
-- Sets a savepoint token in the caller's own transaction (../operation/callers-outbox.ts), and drops those that no call needs any more.
select pg_catalog.pg_current_xact_id()::text as xid,
  pg_catalog.set_config('effectively_once.marks', pg_catalog.concat_ws(',', pg_catalog.string_agg(mark, ','), :mark::text), true) is null
from pg_catalog.unnest(pg_catalog.string_to_array(pg_catalog.current_setting('effectively_once.marks', true), ',')) mark
where mark::bigint >= :oldest::bigint;

-- name: outbox.insert_marked
-- prepared: no
insert into :schema.outbox (lane, id, topic, ordering_key, payload, encoding, content_type, headers)
select lane, id, topic, ordering_key, payload, encoding, content_type, headers
from rows from (
  pg_catalog.unnest(:lanes::smallint[]),
  pg_catalog.unnest(:ids::uuid[]),
  pg_catalog.unnest(:topics::text[]),
  pg_catalog.unnest(:orderingKeys::text[]),
  pg_catalog.unnest(:payloads::text[]),
  pg_catalog.unnest(:encodings::text[]),
  pg_catalog.unnest(:contentTypes::text[]),
  pg_catalog.unnest(:headers::text[])
) with ordinality as message (lane, id, topic, ordering_key, payload, encoding, content_type, headers, position)
where :transactionId::xid8 = pg_catalog.pg_current_xact_id_if_assigned()
  and :mark::text = any(pg_catalog.string_to_array(pg_catalog.current_setting('effectively_once.marks', true), ','))
order by position;
