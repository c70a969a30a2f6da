-- Renewing a lease, and ending it with an outcome.
--
-- Statements over many operations are functions for the sake of their settings. A connection keeps a plan until the table is
-- analysed, and a plan for a small table would read all of it after it has grown. The settings force a look-up by id.
-- An array may be shorter than p_id: the other rows have no value, or that of the first row where one is required.

-- Renews leases that are live and whose rows nobody has locked. Answers their positions, from 1, or null if there are none.
create or replace function :schema.job_renew(p_id uuid[], p_token uuid[], p_fence bigint[],
    p_lease_ms bigint[])
  returns text
  language plpgsql
  set enable_seqscan to 'off'
  set enable_hashjoin to 'off'
  set enable_mergejoin to 'off'
as $function$
declare
  v_done text;
begin
  with mine as materialized (
    select u.* from rows from (
      pg_catalog.unnest(p_id), pg_catalog.unnest(p_token), pg_catalog.unnest(p_fence), pg_catalog.unnest(p_lease_ms)
    ) with ordinality as u(id, token, fence, lease_ms, n)
    join :schema.operation o on o.id = u.id and o.token = u.token and o.fence = u.fence and o.state = 'processing'
      and o.lease_until > pg_catalog.clock_timestamp()
    for no key update of o skip locked
  ), done as (
    update :schema.operation o set lease_until = pg_catalog.clock_timestamp() + u.lease_ms * interval '1 millisecond',
        due_at = case when o.kind is not null then pg_catalog.clock_timestamp() + u.lease_ms * interval '1 millisecond' end
      from mine u where o.id = u.id
      returning u.n
  )
  select pg_catalog.string_agg(n::text, ',') into v_done from done;
  return v_done;
end
$function$;

-- Lists the steps that a rejection leaves, and keeps the payload that names their order. It adds no event `unaccounted`, which
-- would forbid an undo. Other stores use src/domain/job/owner/left-steps.ts.
create or replace function :schema.operation_ended()
  returns trigger
  language plpgsql
as $function$
declare
  v_unjudged text;
begin
  if new.state <> 'rejected' then
    delete from :schema.unaccounted where operation_id = new.id and begun_at = new.created_at and cause is not null;
    return null;
  end if;
  -- Otherwise an operator's outcome becomes final, and its steps are listed already.
  if old.expires_at = 'infinity' then
    if new.not_applied then
      v_unjudged := 'resolved';
    elsif new.token <> old.token then
      v_unjudged := 'replaced';
    elsif new.kind_version < 0 and not exists (
        select from :schema.step where operation_id = new.id and position > 1000 and type = 'effect' and state = 'done') then
      -- An owner of 0.3.0 gives no verdicts. Its compensation is trusted if it has made a call.
      v_unjudged := 'cancelled';
    end if;
    insert into :schema.unaccounted (operation_id, name, provider_key, begun_at, scope, applied, cause)
      select new.id, name, coalesce(provider_key, new.id || '/' || name), new.created_at, new.scope, state = 'done',
        coalesce(verdict, v_unjudged)
      from :schema.step
      where operation_id = new.id and coalesce(verdict, v_unjudged) <> 'settled'
        and (verdict is not null or position < 1000 and state = 'done' and delivery <> 'at-least-once')
      order by position
      on conflict do nothing;
  end if;
  if exists (select from :schema.unaccounted where operation_id = new.id and begun_at = new.created_at) then
    update :schema.operation set payload = old.payload where id = new.id;
  end if;
  return null;
end
$function$;

-- Lists the signals and open payments that a success leaves, and takes them off the list at its undo. operation_ended does this for a
-- rejection.
create or replace function :schema.operation_left_signals()
  returns trigger
  language plpgsql
as $function$
begin
  if new.state = 'succeeded' and old.state <> 'succeeded' then
    insert into :schema.unaccounted (operation_id, name, provider_key, begun_at, scope, applied, cause)
      select new.id, name, coalesce(provider_key, new.id || '/' || name), new.created_at, new.scope, true, verdict
      from :schema.step where operation_id = new.id and verdict in ('signal', 'open')
      on conflict do nothing;
    if exists (select from :schema.unaccounted where operation_id = new.id and begun_at = new.created_at) then
      update :schema.operation set payload = old.payload where id = new.id;
    end if;
  elsif new.expires_at = 'infinity' and old.expires_at < 'infinity' then
    delete from :schema.unaccounted where operation_id = new.id and begun_at = new.created_at and cause in ('signal', 'open');
  end if;
  return null;
end
$function$;
