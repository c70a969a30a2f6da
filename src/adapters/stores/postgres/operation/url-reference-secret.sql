-- The secret from which references are derived. These statements are rare, so they are not prepared.

-- name: reference.secret
-- prepared: no
select pg_catalog.encode(value, 'hex') as value
from :schema.secret
where name = 'reference';

-- name: reference.older
-- prepared: no
-- Whether the operation was created before the secret.
select exists (
  select
  from :schema.operation
  join :schema.secret on secret.name = 'reference' and operation.created_at < secret.created_at
  where operation.id = :id::uuid
)::text as older;
