-- Run this as the owner of the tables, after the first `migrate`.

-- Only `migrate` writes these two tables.
-- #region revoke
revoke insert, update, delete on effectively_once.migration, effectively_once.secret from shop_app;
-- #endregion

-- #region reader
set search_path = effectively_once;
grant usage on schema effectively_once to shop_read;
grant select (id, state, kind, failures, created_at, due_at, lease_until, expires_at) on operation to shop_read;
grant select (operation_id, name, state, attempts, created_at) on step to shop_read;
grant select (operation_id, name, found_at, accounted_at) on unaccounted to shop_read;
grant select (id, topic, created_at) on outbox, outbox_parked, outbox_quarantine to shop_read;
grant select (consumer, topic, reason, created_at) on inbox_waiting to shop_read;
grant select (id, consumer, topic, reason, quarantined_at) on inbox_quarantine to shop_read;
grant select (at, actor, act) on audit to shop_read;
grant select (at, id, sample) on process to shop_read;
-- This function writes with its owner's rights.
revoke execute on function lift_sequences from public;
grant execute on function lift_sequences to shop_app;
reset search_path;
-- #endregion
