-- Run this as the owner of the tables, after the first `migrate`.

-- Only `migrate` writes these two tables.
-- #region revoke
revoke insert, update, delete on effectively_once.migration, effectively_once.secret from shop_app;
-- #endregion

-- The role shop_read is for dashboards and support. It reads states, times and names, and also scopes, ordering keys, ids,
-- provider keys, and the positions of `once.chunk` and of schedules. It cannot read payloads, results, idempotency keys or
-- error texts, nor tables that later releases add.
--
-- With it, a process can read the Prometheus gauges, and you can run `doctor --accept rights`, `list` and the searches of `show`.
-- `list` then leaves out:
--   * idempotency keys, the reasons of operations, error texts, and the histories of attempts;
--   * transactions of other roles, unless they block something;
--   * jobs that are stuck only because of SECRET_MISSING.
--
-- The other commands fail. They and `doctor` then suggest a GRANT: do not run it. Also give the role neither pg_read_all_data,
-- nor pg_monitor, which shows the SQL of other sessions.
-- #region reader
set search_path = effectively_once;
grant usage on schema effectively_once to shop_read;
grant select (id, scope, state, kind, kind_version, fence, claims, failures, behind, waits_for, waits_until, lined_at,
  created_at, due_at, lease_until, expires_at, response_expires_at, refused, refused_at, parent_start_ms) on operation to shop_read;
grant select (operation_id, name, position, type, state, provider_key, former_keys, attempts, looks,
  created_at, first_attempt_at, last_attempt_at, unknown_since) on step to shop_read;
grant select (operation_id, scope, name, provider_key, applied, cause, found_at, accounted_at) on unaccounted to shop_read;
grant select (lane, seq, id, topic, ordering_key, created_at) on outbox, outbox_kept, outbox_parked, outbox_quarantine to shop_read;
grant select (id, topic, created_at, published_at) on outbox_history to shop_read;
grant select (reason, attempts, next_at) on outbox_parked to shop_read;
grant select (reason, attempts, stops_key, quarantined_at) on outbox_quarantine to shop_read;
grant select (id, consumer, source, handled_at, expires_at) on inbox to shop_read;
grant select (id, consumer, source, message_id, type, topic, ordering_key, reason, attempts)
  on inbox_waiting, inbox_quarantine to shop_read;
grant select (seq, owner, created_at, due_at) on inbox_waiting to shop_read;
grant select (mark_id, received_at, quarantined_at) on inbox_quarantine to shop_read;
grant select (part, name, paused_until, paused_at, actor, next_at, versions, running, per_scope, held_until, held_by, held_for,
  scope, turn_ms, scope_turn_ms, turn_at) on control to shop_read;
grant select (kind, due_at, is_listed, position) on schedule to shop_read;
grant select (at, actor, act) on audit to shop_read;
grant select on job_latest, migration, outbox_lane, outbox_slot, process, progress, repeat, route to shop_read;
-- This function writes with its owner's rights.
revoke execute on function lift_sequences from public;
grant execute on function lift_sequences to shop_app;
reset search_path;
-- #endregion
