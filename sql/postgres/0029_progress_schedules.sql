-- 0029_progress_schedules.sql (postgres)
-- why:        `list` and the gauges read the positions of all schedules, which lie among those of any number of streams.
-- lock:       SHARE on progress, while the build reads it once. It has one row for each stream and schedule.
-- compatible: yes, the previous release does not use the index.

-- An advance changes no indexed column, so it still writes no index entry.
create index progress_schedules on :schema.progress (id) where scope like '["schedule",%';
