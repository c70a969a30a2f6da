-- 0061_unused_functions.sql (postgres)
-- why:        only releases before 0.6.0 need these functions.
-- lock:       ACCESS EXCLUSIVE on job_event, catalog only.
-- compatible: yes, the previous release calls none of them.

drop function :schema.enqueue;
drop function :schema.job_keep;
drop function :schema.job_keep_digests;
drop function :schema.effect_answer;
drop function :schema.effect_resolve;
drop function :schema.effect_unaccounted;

-- The shorter forms of functions that stay.
drop function :schema.job_claim(text[], integer[], bigint[], integer[], boolean[], integer, integer, integer, boolean);
drop function :schema.job_enqueue(text, uuid, bigint, uuid, :schema.operation_fingerprint_mode, text, bytea, text, text, integer,
  text, bigint, bytea, text, text);
drop function :schema.job_enqueue(text, uuid, bigint, uuid, :schema.operation_fingerprint_mode, text, bytea, text, text, integer,
  text, bigint, bytea, text, text, bigint);
drop function :schema.job_keep_start(text, uuid, uuid, bytea, text, text);
drop function :schema.job_keep_start(text, uuid, uuid, bytea, text, text, bigint);
drop function :schema.job_write_steps(uuid[], uuid[], bigint[], text[], integer[], :schema.step_type[], :schema.step_state[],
  smallint[], text[], text[], text[], text[], text[]);
drop function :schema.job_write_steps(uuid[], uuid[], bigint[], text[], integer[], :schema.step_type[], :schema.step_state[],
  smallint[], text[], text[], text[], text[], text[], text[], text[]);
drop function :schema.job_write_steps(uuid[], uuid[], bigint[], text[], integer[], :schema.step_type[], :schema.step_state[],
  smallint[], text[], text[], text[], text[], text[], text[], text[], text[]);

-- It kept release 0.1.0 from acting on an operator's outcome that can still be undone.
drop trigger provisional_keep on :schema.job_event;
drop function :schema.provisional_keep;
