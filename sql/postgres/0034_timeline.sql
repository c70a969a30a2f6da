-- 0034_timeline.sql (postgres)
-- why:        no command could lead from a request to its jobs and events, or back.
-- lock:       ACCESS EXCLUSIVE on operation and step for nullable columns without default: catalog only.
-- compatible: yes, the previous release ignores the columns and leaves them null.

-- src/domain/transaction/links.ts has the formats. Each link is stored at both ends, so neither needs an index.
alter table :schema.operation add column links text, add column started_by text;
alter table :schema.step add column links text;

-- As enqueue (0005) followed by job_keep (0030), but with one write.
create function :schema.job_enqueue(
  p_xid text, p_id uuid, p_key_lock bigint, p_token uuid, p_fingerprint_mode :schema.operation_fingerprint_mode,
  p_fingerprint_key text, p_fingerprint bytea, p_scope text, p_kind text, p_version integer, p_payload text, p_delay_ms bigint,
  p_member_digests bytea, p_trace text, p_started_by text
) returns text language plpgsql volatile as $enqueue$
declare
  v_expires_at timestamptz;
begin
  if pg_catalog.current_setting('transaction_read_only') = 'on' then
    raise exception 'read-only' using errcode = 'EO005';
  end if;
  if pg_catalog.pg_current_xact_id_if_assigned() is distinct from p_xid::xid8 then
    return 'ended';
  end if;
  if not pg_catalog.pg_try_advisory_xact_lock(p_key_lock) then
    return 'busy';
  end if;
  select expires_at into v_expires_at from :schema.operation where id = p_id;
  if found then
    if v_expires_at > pg_catalog.clock_timestamp() then
      return 'exists';
    end if;
    delete from :schema.operation where id = p_id and expires_at <= pg_catalog.clock_timestamp();
  end if;
  insert into :schema.operation (id, token, state, fingerprint_mode, fingerprint_key, fingerprint, scope,
    outcome_version, expires_at, fence, due_at, claims, failures, kind, kind_version, payload, member_digests, trace, started_by)
  values (p_id, p_token, 'processing', p_fingerprint_mode, p_fingerprint_key, p_fingerprint,
    p_scope, 0, 'infinity', 0,
    case when p_kind is not null then pg_catalog.clock_timestamp() + p_delay_ms * interval '1 millisecond' end,
    0, 0, p_kind, p_version, p_payload, p_member_digests, p_trace, p_started_by)
  on conflict (id) do nothing;
  return case when found then 'stored' else 'exists' end;
end
$enqueue$;

-- As job_keep (0030), and also adds the starter.
create function :schema.job_keep_start(
  p_answer text, p_id uuid, p_token uuid, p_member_digests bytea, p_trace text, p_started_by text
) returns text language plpgsql volatile as $keep$
begin
  if pg_catalog.num_nonnulls(p_member_digests, p_trace, p_started_by) > 0 and p_answer in ('started', 'replaced') then
    update :schema.operation
      set member_digests = coalesce(p_member_digests, member_digests), trace = coalesce(p_trace, trace),
        started_by = coalesce(p_started_by, started_by)
      where id = any(array[p_id, (select job from :schema.job_latest where series = p_id)]) and token = p_token;
  end if;
  return p_answer;
end
$keep$;
