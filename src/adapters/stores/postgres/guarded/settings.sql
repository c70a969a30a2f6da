-- The settings of a transaction that the clients of a guarded pool share.

-- name: guarded.read_setting
-- prepared: no
-- Returns null for an unknown setting, because an error would abort the transaction.
select pg_catalog.current_setting(:name::text, true) as value;

-- name: guarded.set_local
-- prepared: no
-- Lasts until the transaction ends. Unlike SET LOCAL, the function takes bound parameters.
select pg_catalog.set_config(:name::text, :value::text, true);
