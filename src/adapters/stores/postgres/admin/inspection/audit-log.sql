-- name: inspection.audit_log
-- prepared: no
-- Walks the primary key backwards. The first condition on the subject lets the planner use its index instead.
select seq::text as id, extract(epoch from at) * 1000 as at_ms, act, subject, actor, reason, db_user, detail
from (select seq, at, act, subject, actor, reason, db_user, /* data */ detail from :schema.audit) entry
where seq < :after::bigint
  and at >= pg_catalog.to_timestamp(:fromMs::float8 / 1000) and at < pg_catalog.to_timestamp(:toMs::float8 / 1000)
  and (:actor::text is null or actor = :actor::text)
  and (:act::text is null or pg_catalog.strpos('.' || act || '.', '.' || :act::text || '.') > 0)
  and (:subject::text is null or
    (pg_catalog.length(:subject::text) < 36 or pg_catalog.left(subject, 36) = pg_catalog.left(:subject::text, 36))
    and pg_catalog.starts_with(subject || '/', :subject::text || '/'))
  and (:detail::text is null or detail ~ :detail::text)
order by seq desc
limit :limit::int;
