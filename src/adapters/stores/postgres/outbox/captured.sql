-- Rows for Debezium: inserted and deleted in one transaction, so that only the log has them. A statement cannot delete the
-- rows that it inserts, so a second one does.
--
-- They are deleted by place, which reads no other row: under SERIALIZABLE, a scan would make concurrent writers fail each
-- other. The table is often empty, and the planner would then choose a scan and keep that plan while dead rows pile up.
-- So an insert switches `enable_seqscan` off, and the delete restores it. The former values wait in a stack of digits,
-- because concurrent calls in the caller's transaction send several inserts before the first delete.
--
-- One insert cannot serve both callers. Prisma and Kysely get a statement inside a WITH, where it cannot have a WITH that
-- writes; and a RETURNING that collects the places row by row takes twice as long for a thousand messages.

-- name: outbox.insert_captured
-- Like `outbox.insert`. Leaves the places of the rows in a setting, for the delete in the same batch. Returns no row if it
-- inserts none.
with inserted as (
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
  order by position
  returning ctid as place
)
select pg_catalog.set_config('effectively_once.captured', pg_catalog.array_agg(place)::text, true) is null,
  pg_catalog.set_config('effectively_once.seqscan', pg_catalog.concat(
    pg_catalog.current_setting('enable_seqscan')::boolean::int, pg_catalog.current_setting('effectively_once.seqscan', true)
  ), true),
  pg_catalog.set_config('enable_seqscan', 'off', true)
from inserted
having pg_catalog.count(*) > 0;

-- name: outbox.insert_placed
-- prepared: no
-- For the caller's own transaction, where concurrent calls would overwrite each other's setting. The subquery runs once.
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
order by position
returning ctid::text as place, (
  select pg_catalog.set_config('effectively_once.seqscan', pg_catalog.concat(
    pg_catalog.current_setting('enable_seqscan')::boolean::int, pg_catalog.current_setting('effectively_once.seqscan', true)
  ), true) || pg_catalog.set_config('enable_seqscan', 'off', true)
);

-- name: outbox.delete_captured
-- `places` is null if the insert travels in the same batch. Each subquery runs once. The server itself decides whether a copy
-- is kept: a process would learn of a missing slot only at its next check.
delete from :schema.outbox message
where ctid = any(
  coalesce(:places::text[], nullif(pg_catalog.current_setting('effectively_once.captured', true), '')::text[])::pg_catalog.tid[]
)
returning (
  select pg_catalog.set_config('enable_seqscan',
    nullif(pg_catalog.left(pg_catalog.current_setting('effectively_once.seqscan', true), 1), ''), true
  ) || pg_catalog.set_config('effectively_once.seqscan',
    pg_catalog.substr(pg_catalog.current_setting('effectively_once.seqscan', true), 2), true
  )
) as settings, case
  when (select r_gap <> 'unchecked' from :schema.outbox_gap(:slot::text, :isOnStandby::boolean))
  then :schema.outbox_keep(message, :slot::text)
end as is_kept;
