-- 0066_retired_functions.sql (postgres)
-- why:        only releases before 0.7.0 need these functions.
-- lock:       none on tables.
-- compatible: yes, the previous release calls none of them.

drop function if exists :schema.effect_account;
drop function if exists :schema.effect_list;
drop function if exists :schema.effect_withhold;
drop function if exists :schema.job_cancel;
drop function if exists :schema.job_complete;
drop function if exists :schema.job_end;
drop function if exists :schema.job_keep_line;
drop function if exists :schema.job_listed_answer;
drop function if exists :schema.job_outdate;
drop function if exists :schema.job_payment_answer;
drop function if exists :schema.job_redrive;
drop function if exists :schema.job_rerun;
drop function if exists :schema.job_resolve;
drop function if exists :schema.job_signal;
drop function if exists :schema.job_write_steps;
drop function if exists :schema.repair_redrive;
drop function if exists :schema.repair_resolve;
drop function if exists :schema.undo_act;
drop function if exists :schema.undo_operation;

-- The shorter forms of functions that stay.
drop function if exists :schema.inbox_claim_due(text, uuid, bigint, integer, uuid[], text[], boolean, integer);
drop function if exists :schema.inbox_claim_next(text, uuid, bigint, integer, integer, bigint, integer, integer, uuid[], text[], boolean);
