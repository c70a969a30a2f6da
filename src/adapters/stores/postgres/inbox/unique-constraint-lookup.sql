-- Constraints of the application that mean "already done". A unique constraint has the name of its index.
-- A name in `names` is that of an index, with or without its schema.

-- name: inbox.missing_constraints
-- prepared: no
select given.name
from unnest(:names::text[]) as given(name)
where not exists (
  select from pg_catalog.pg_index i
  join pg_catalog.pg_class c on c.oid = i.indexrelid
  join pg_catalog.pg_namespace n on n.oid = c.relnamespace
  where i.indisunique and i.indisvalid and given.name in (c.relname::text, n.nspname || '.' || c.relname)
);

-- name: inbox.is_named_constraint
-- prepared: no
-- A violation in a partition names the index of that partition, so its ancestors count too. Prisma drops the schema of the
-- error. Then the indexes of this name in all schemas must be named.
select coalesce(pg_catalog.bool_and(exists (
  select from pg_catalog.pg_class c
  join pg_catalog.pg_namespace n on n.oid = c.relnamespace
  where c.oid = any(array(select violated.oid union all select relid::oid from pg_catalog.pg_partition_ancestors(violated.oid)))
    and array[c.relname::text, n.nspname || '.' || c.relname] && :names::text[]
)), false) as named
from pg_catalog.pg_class violated
join pg_catalog.pg_namespace place on place.oid = violated.relnamespace
where violated.relname = :constraint::name and violated.relkind = 'i'
  and (:namespace::text is null or place.nspname = :namespace::text);
