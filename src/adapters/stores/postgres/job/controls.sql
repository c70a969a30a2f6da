-- The control of a kind, as its running jobs use it.

-- name: job.is_paused
select :schema.job_is_paused(:name::text) as is_paused;

-- name: job.hold_back
-- prepared: no
insert into :schema.control as known (part, name, next_at)
values ('kind', :name::text, pg_catalog.clock_timestamp() + :forMs::float8 * interval '1 millisecond')
on conflict (part, name) do update set next_at = greatest(known.next_at, excluded.next_at);
