-- 0062_provisional_trigger.sql (postgres)
-- why:        this trigger only kept releases before 0.2.0 from acting on an operator's outcome that can still be undone.
-- lock:       ACCESS EXCLUSIVE on job_event, catalog only.
-- compatible: yes, the previous release knows such outcomes.

drop trigger provisional_keep on :schema.job_event;
drop function :schema.provisional_keep;
