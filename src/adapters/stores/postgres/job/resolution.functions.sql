-- Proofs of effects.

-- Notes that a call with p_key was applied, or may have been. Answers unaccounted, or decided when that is accounted for.
-- A known call is listed again if it has become certain, or if p_id_hash is new. The caller has locked the step.
create or replace function :schema.effect_list(p_job :schema.operation,
    p_step :schema.step, p_key text, p_applied boolean, p_id_hash bigint, p_actor text,
    p_reason text)
  returns text
  language plpgsql
as $function$
declare
  v_has_new_id boolean := p_id_hash is not null and pg_catalog.array_position(p_step.extra_hashes, p_id_hash) is null;
begin
  if v_has_new_id then
    update :schema.step set extra_hashes = extra_hashes || p_id_hash where operation_id = p_job.id and name = p_step.name;
  end if;
  insert into :schema.unaccounted as u (operation_id, name, provider_key, begun_at, scope, applied)
    values (p_job.id, p_step.name, p_key, p_step.created_at, p_job.scope, p_applied)
    on conflict on constraint unaccounted_pkey do update
      set applied = excluded.applied or (u.applied and u.accounted_at is null), accounted_at = null,
        found_at = case when u.accounted_at is null then u.found_at else excluded.found_at end
      where v_has_new_id or (excluded.applied and not u.applied);
  if found then
    insert into :schema.job_event (operation_id, fence, event, detail)
      values (p_job.id, p_job.fence, 'unaccounted', p_step.name);
    insert into :schema.audit (actor, act, subject, reason, detail)
      values (p_actor, 'effect.unaccounted', p_job.id || '/' || p_step.name, p_reason, pg_catalog.json_build_object(
        'providerKey', p_key, 'applied', p_applied, 'effect', p_step.state, 'operation', p_job.state)::text);
    return 'unaccounted';
  end if;
  return (select case when accounted_at is null then 'unaccounted' else 'decided' end from :schema.unaccounted
    where operation_id = p_job.id and name = p_step.name and provider_key = p_key and begun_at = p_step.created_at);
end
$function$;
