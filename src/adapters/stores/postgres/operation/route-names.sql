-- Names of routes. A process asks once for each route, so these statements are not prepared.

-- name: route.names
-- prepared: no
select name
from :schema.route
where identity = :identity::text or identity is null
order by created_at desc, name;

-- name: route.add
-- prepared: no
insert into :schema.route (identity, name)
values (:identity::text, :name::text)
on conflict do nothing;
