-- Quarantined messages.

-- Adds one entry to a history; only the newest 50 are kept.
create or replace function :schema.inbox_history(p_history jsonb, p_entry jsonb)
  returns jsonb
  language sql
  immutable
as $function$
  select case when pg_catalog.jsonb_array_length(p_history) >= 50 then p_history - 0 else p_history end || p_entry
$function$;

-- Moves quarantined messages back to waiting under their own ids (R45), with an audit row in the same transaction
-- (I16). One row of answer per id given: redriven, no-identity, waiting (its id waits already), absent.
-- A message that stops its key has kept its row, and so its place.
create or replace function :schema.inbox_redrive(p_ids bigint[], p_override boolean,
    p_actor text, p_reason text)
  returns table(given bigint, result text)
  language plpgsql
as $function$
declare
  v_row :schema.inbox_quarantine;
begin
  foreach given in array p_ids loop
    select * into v_row from :schema.inbox_quarantine q where q.id = given for update;
    if not found then
      result := 'absent';
    elsif v_row.message_id is null then
      result := 'no-identity';
    else
      insert into :schema.inbox_waiting as own (id, consumer, source, message_id, fingerprint, reason, attempts, due_at,
        override, queue, topic, type, content_type, ordering_key, sent_at, transport, body, last_error, history)
      values (v_row.mark_id, v_row.consumer, v_row.source, v_row.message_id, v_row.fingerprint, 'redriven', 0,
        pg_catalog.clock_timestamp(), p_override, v_row.queue, v_row.topic, v_row.type, v_row.content_type,
        v_row.ordering_key, v_row.sent_at, v_row.transport, v_row.body, v_row.last_error,
        :schema.inbox_history(v_row.history, pg_catalog.jsonb_build_object(
          'at', pg_catalog.clock_timestamp(), 'event', 'redriven', 'by', p_actor, 'reason', p_reason,
          'override', p_override)))
      on conflict (id) do update
        set reason = excluded.reason, attempts = 0, due_at = excluded.due_at, override = p_override, history = excluded.history
        where own.reason = 'quarantined' and own.fingerprint = excluded.fingerprint;
      if found then
        delete from :schema.inbox_quarantine q where q.id = given;
        insert into :schema.audit (actor, act, subject, reason, detail)
        values (p_actor, 'inbox.redrive', v_row.consumer || '/' || v_row.mark_id, p_reason,
          pg_catalog.jsonb_build_object('quarantine', given, 'was', v_row.reason, 'attempts', v_row.attempts,
            'override', p_override, 'messageId', v_row.message_id)::text);
        result := 'redriven';
      else
        result := 'waiting';
      end if;
    end if;
    return next;
  end loop;
end
$function$;

-- Deletes the row by which a discarded message has stopped its key. That wakes the next row.
create or replace function :schema.inbox_free_key()
  returns trigger
  language plpgsql
  set enable_seqscan to 'off'
as $function$
begin
  delete from :schema.inbox_waiting where id = old.mark_id and reason = 'quarantined' and fingerprint = old.fingerprint;
  return null;
end
$function$;

-- A trigger, so that a discard by 0.7.0 frees the key too.
do $trigger$
begin
  if not exists (select from pg_catalog.pg_trigger where tgrelid = ':schema.inbox_quarantine'::regclass and tgname = 'inbox_free_key') then
    create trigger inbox_free_key after delete on :schema.inbox_quarantine
      for each row when (old.ordering_key is not null) execute function :schema.inbox_free_key();
  end if;
end
$trigger$;
