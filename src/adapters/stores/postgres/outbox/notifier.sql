-- name: outbox.notify
-- A notification is only a hint, so its commit does not wait for the disk.
select pg_catalog.set_config('synchronous_commit', 'off', true), pg_catalog.pg_notify(:channel::text, :payload::text);
