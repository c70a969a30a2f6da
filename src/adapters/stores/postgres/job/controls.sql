-- The control of a kind, outside the claims of workers.

-- name: job.is_paused
select :schema.job_is_paused(:name::text) as is_paused;

-- name: job.hold_back
-- prepared: no
insert into :schema.control as known (part, name, next_at)
values ('kind', :name::text, pg_catalog.clock_timestamp() + :forMs::float8 * interval '1 millisecond')
on conflict (part, name) do update set next_at = greatest(known.next_at, excluded.next_at);

-- name: job.limited
-- prepared: no
-- The interval is TURN_TAKEN_MS, here and in inspection.operations.
select name, pg_catalog.array_to_string(versions, ',') as versions
from :schema.control
where part = 'kind' and versions is not null and next_at > pg_catalog.now() - interval '3 seconds';
