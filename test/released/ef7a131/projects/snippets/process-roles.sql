-- Roles for a process that is only a relay, and for one that is only a consumer. Create them as an administrator, and run
-- this as the owner of the tables.

-- #region relay
set search_path = effectively_once;
grant usage on schema effectively_once to shop_relay;
grant select, insert, delete on outbox to shop_relay;
grant select, insert, update, delete on outbox_parked to shop_relay;
grant select, insert, update on outbox_lane to shop_relay;
grant select, insert on outbox_quarantine to shop_relay;
grant insert on outbox_history to shop_relay;
grant select (seq) on audit to shop_relay;
grant select on migration, progress to shop_relay;
grant select, insert, update, delete on process to shop_relay;
grant execute on function lift_sequences to shop_relay;
reset search_path;
-- #endregion

-- #region consumer
set search_path = effectively_once;
grant usage on schema effectively_once to shop_consumer;
grant select, insert, update, delete on inbox, inbox_waiting, inbox_quarantine to shop_consumer;
grant select, insert, update on inbox_version, progress, repeat to shop_consumer;
grant select on control, migration to shop_consumer;
grant select, insert, update, delete on process to shop_consumer;
grant execute on function lift_sequences to shop_consumer;
grant insert on outbox to shop_consumer; -- if its handlers add events
reset search_path;
-- #endregion

-- #region kafka
grant select, insert, update, delete on effectively_once.operation to shop_consumer;
-- #endregion
