-- name: schema.database_name
-- prepared: no
select :schema.database_name() as name;
