-- 0030_trace.sql (postgres)
-- why:        a job did not continue the trace of the request that started it.
-- lock:       ACCESS EXCLUSIVE on operation for a nullable column without default: catalog only.
-- compatible: yes, the previous release ignores the column.

-- `traceparent`, and after a space `tracestate`; null without a tracer.
alter table :schema.operation add column trace text;

-- As job_keep_digests (0022), and also adds the trace.
create function :schema.job_keep(
  p_answer text, p_id uuid, p_token uuid, p_member_digests bytea, p_trace text
) returns text language plpgsql volatile as $keep$
begin
  if (p_member_digests is not null or p_trace is not null) and p_answer in ('stored', 'started', 'replaced') then
    update :schema.operation set member_digests = coalesce(p_member_digests, member_digests), trace = coalesce(p_trace, trace)
      where id = any(array[p_id, (select job from :schema.job_latest where series = p_id)]) and token = p_token;
  end if;
  return p_answer;
end
$keep$;
