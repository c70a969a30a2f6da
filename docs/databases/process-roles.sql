-- Roles for a process that is only a relay, and for one that is only a consumer. Create them as an administrator, and run
-- the parts that you need as the owner of the tables.
--
-- * Give such a process `purge: false`, and let another process purge.
-- * Listeners, jobs, `once.transaction`, the gauges and the commands need the rights of shop_app. So does a consumer that adds
--   events for Debezium.
-- * If you name the `environment`, start a process with shop_app first, so that it stores the name.
-- * After each upgrade, compare your grants with this file. `doctor` cannot do that, because it expects the rights of shop_app.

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

-- Only on Kafka, where a consumer records each takeover of a partition as an operation. This grant lets it read the outcomes of
-- all operations.
-- #region kafka
grant select, insert, update, delete on effectively_once.operation to shop_consumer;
-- #endregion
