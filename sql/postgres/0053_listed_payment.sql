-- 0053_listed_payment.sql (postgres)
-- why:        a person may refund the listed call of a rejected job by hand, and a late webhook then refunded it again.
-- lock:       none; it adds a function.
-- compatible: yes, the previous release does not call it.

-- Takes the answer of job_payment_answer. `ended` becomes `listed` if a call of the job was ever left to a person.
create function :schema.job_listed_answer(p_id uuid, p_answer json, p_is_payment boolean)
  returns json
  language plpgsql
  set enable_seqscan = off
as $$
begin
  if p_is_payment and p_answer::text = '"ended"' then
    perform from :schema.unaccounted
      where operation_id = p_id and cause <> 'signal' and begun_at = (select created_at from :schema.operation where id = p_id);
    if found then
      return '"listed"';
    end if;
  end if;
  return p_answer;
end
$$;
