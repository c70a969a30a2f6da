-- 0058_step_start.sql (postgres)
-- why:        PGlite's clock counts milliseconds, so a step could have the start of its operation. The table `unaccounted` tells an
--             extra call from a left step only by these two times, and then kept one entry for both.
-- lock:       ACCESS EXCLUSIVE on step, catalog only.
-- compatible: yes, the previous release also takes this default.

-- The microsecond makes it later than the start of its operation, also if the clock has not moved.
alter table :schema.step alter column created_at set default pg_catalog.clock_timestamp() + interval '1 microsecond';
