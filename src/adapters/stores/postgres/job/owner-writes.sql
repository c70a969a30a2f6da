-- The writes of many owners in one commit (./owner-writes.ts).

-- name: job.write
-- columns: done
select :schema.job_write(
  :id::uuid[], :token::uuid[], :fence::bigint[], :after::text[], :unlessPaused::text[],
  :answerOf::integer[], :answerName::text[], :answerState:: :schema.step_state[], :answerResult::text[],
  :answerVersion::smallint[], :attempt::smallint[], :answerIdHash::bigint[], :overProofOf::text[], :answerEvidence::text[],
  :stepOf::integer[], :name::text[], :position::integer[], :type:: :schema.step_type[], :stepState:: :schema.step_state[],
  :resultVersion::smallint[], :result::text[], :delivery::text[], :request::text[], :requestHash::text[], :providerKey::text[],
  :evidence::text[], :facts::text[], :verdict::text[], :referenceHash::bigint[], :idHash::bigint[],
  :settledOf::integer[], :settledName::text[],
  :outcomeOf::integer[], :outcomeState:: :schema.operation_state[], :outcomeVersion::smallint[], :outcome::text[],
  :retentionMs::bigint[], :response::bytea[], :responseMs::bigint[],
  :releaseOf::integer[], :releaseState:: :schema.operation_state[], :dueInMs::bigint[], :failures::integer[], :counted::integer[],
  :excused::integer[], :waitedMs::bigint[], :reason::text[], :detail::text[], :event::text[], :waitsFor::text[],
  :repeats::boolean[], :compensates::boolean[]
) as done;
