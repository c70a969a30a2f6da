/** Mutants of leased operations: claims, leases, fences, steps, effects and trust in a provider's answers. */
import { readFileSync } from 'node:fs'
import { inFile, type Mutant } from './mutant.ts'

const SUITE = 'test/tools/conformance/job.test.ts'
const JOBS = 'test/adapters/stores/postgres/job/jobs.test.ts'
const STALE = 'SC3, SC5, SC47, B23: after a takeover every write of the former owner is fenced'
const on = (name: string): string => `postgres, pipelined pool ${name}`

/** Mutants of one statement, for conditions that a file repeats. The default test file is the suite. */
function inStatement(
  file: string,
  statement: string,
  mutants: Readonly<Record<string, readonly [find: string, replace: string, testName: string, testFile?: string]>>,
): readonly Mutant[] {
  const path = `src/adapters/stores/postgres/job/${file}.sql`
  const header = `-- name: job.${statement}\n`
  const source =
    readFileSync(path, 'utf8')
      .split(/^(?=-- name: )/m)
      .find((one) => one.startsWith(header)) ?? header
  return Object.entries(mutants).map(([id, [find, replace, name, testFile]]) => {
    // The text from the header on makes the match unique. If `find` is gone, nothing matches and the mutant is stale.
    const [before] = source.split(find)
    const test = testFile === undefined ? { file: SUITE, name: on(name) } : { file: testFile, name }
    return { id, file: path, find: before + find, replace: before + replace, test }
  })
}

/** Each copy of the lease comparison loses each of its three parts once. */
function leaseComparison(
  file: string,
  statement: string,
  id: string,
  [token, fence] = [':token::uuid', ':fence::bigint'],
): readonly Mutant[] {
  const both = 'B23, T12: token and fence are both compared: neither alone is an ownership'
  const expired = 'SC7, I5: an owner whose lease is over is refused even while it has no successor'
  return inStatement(file, statement, {
    [`${id}-without-token`]: [` and job.token = ${token}`, '', both],
    [`${id}-without-fence`]: [` and job.fence = ${fence}`, '', both],
    [`${id}-with-expired-lease`]: [' and job.lease_until > pg_catalog.clock_timestamp()', '', expired],
  })
}

const FAILURES = 'test/domain/job/step/failures.test.ts'

export const leasedMutants: readonly Mutant[] = [
  ...leaseComparison('leases', 'complete_1', 'complete'),
  ...leaseComparison('leases', 'release', 'release'),
  ...leaseComparison('leases', 'held', 'held', ['lease.token', 'lease.fence']),
  ...leaseComparison('steps', 'write_step', 'step'),
  ...['attempt', 'new_key', 'looked', 'unknown', 'decided'].flatMap((change) => {
    const id = `effect-${change.replace('_', '-')}`
    return [
      ...leaseComparison('effects', `effect_${change}`, id),
      ...inStatement('effects', `effect_${change}`, {
        [`${id}-overwrites-an-answer`]: [
          `and ${change === 'decided' ? '(' : ''}state in ('intended', 'unknown')`,
          change === 'decided' ? 'and (true' : '',
          'I11: an answer that a webhook brings first is kept, and the owner gets `decided`',
        ],
      }),
    ]
  }),
  ...Object.entries({ gate: 'step-gate', seal_step: 'step-seal' }).flatMap(([statement, id]) =>
    inStatement('steps', statement, {
      [`${id}-without-token`]: [' and job.token = :token::uuid', '', 'I5: a changed token fences', JOBS],
      [`${id}-without-fence`]: [' and job.fence = :fence::bigint', '', 'I5: a changed fence fences', JOBS],
      [`${id}-with-expired-lease`]: [
        ' and job.lease_until > pg_catalog.clock_timestamp()',
        '',
        'I5: a changed lease_until fences',
        JOBS,
      ],
    }),
  ),
  ...inStatement('steps', 'seal_step', {
    'step-seal-in-another-transaction': [
      'pg_catalog.pg_current_xact_id_if_assigned() = :transactionId::xid8',
      'true',
      'B110: a step whose work gets commit past tx is not stored',
      JOBS,
    ],
    'step-seal-without-lock': [
      'for share)',
      ')',
      'I5: a step that is committing when its lease ends is not taken over before',
      'test/adapters/stores/postgres/job/races.heavy.test.ts',
    ],
  }),
  ...inStatement('leases', 'take_over', {
    'takeover-without-expiry': ['job.lease_until is null or', 'true or', 'SC3: a live lease cannot be taken over'],
    'takeover-of-any-fence': [
      ' and job.token = :former::uuid',
      '',
      'SC3: a caller that saw an older owner takes nothing over',
    ],
    'fence-not-raised': [
      'job.fence + 1',
      'job.fence',
      'SC3: of 32 callers exactly one takes an expired lease over, and its fence is greater',
    ],
    'claims-not-counted': [
      'job.claims + 1',
      'job.claims',
      'I15: an operation that has killed its owners is parked instead of claimed again, by a caller',
    ],
  }),
  ...inStatement('leases', 'release', {
    'hand-back-counts-as-death': [
      'job.claims - 1',
      'job.claims',
      'B32: an operation that is given back is due after its backoff, and the claim does not count',
    ],
    'proof-during-an-ownership-forgotten': [
      'job.resolved then pg_catalog',
      'false then pg_catalog',
      'I11, I12: an operation that is given back as unknown after a proof came during the ownership is due at once',
    ],
  }),
  ...inStatement('effects', 'effect_attempt', {
    'proof-not-reset-by-an-attempt': [' looks = 0,', '', 'each attempt resets the count of looks'],
    'attempts-not-counted': [
      'greatest(attempts, :attempt::integer)',
      'attempts',
      'I10, B84: each further attempt is counted before its call',
    ],
    'age-of-the-key-ignored': [
      'and (first_attempt_at',
      'and (false and first_attempt_at',
      'B90: no attempt is started with a key that is older than the provider keeps it',
    ],
  }),
  ...inFile('src/adapters/stores/postgres/job/leases.functions.sql', {
    'renew-without-fence': [
      'lease_ms, n)\n    join :schema.operation o on o.id = u.id and o.token = u.token and o.fence = u.fence',
      'lease_ms, n)\n    join :schema.operation o on o.id = u.id',
      SUITE,
      on(STALE),
    ],
  }),
  ...inFile('src/adapters/stores/postgres/job/owner-writes.functions.sql', {
    'group-completes-without-fence': [
      'any(v_ending) then (\n          select true from :schema.operation job\n          where job.id = p_id[n] and job.token = p_token[n] and job.fence = p_fence[n]',
      'any(v_ending) then (\n          select true from :schema.operation job\n          where job.id = p_id[n] and job.token = p_token[n]',
      'test/adapters/stores/postgres/job/faults.heavy.test.ts',
      'pipelined pool I3: of many operations that are completed at once, those with another fence are fenced',
    ],
    'group-of-steps-without-fence': [
      'else (\n          select true from :schema.operation job\n          where job.id = p_id[n] and job.token = p_token[n] and job.fence = p_fence[n]',
      'else (\n          select true from :schema.operation job\n          where job.id = p_id[n] and job.token = p_token[n]',
      'test/adapters/stores/postgres/job/faults.heavy.test.ts',
      'pipelined pool of many steps that are written at once, those with another fence are fenced',
    ],
  }),
  ...inFile('src/adapters/stores/postgres/job/steps.functions.sql', {
    'step-begins-without-lease': [
      "      and lease_until > pg_catalog.clock_timestamp();\n  if not found then\n    raise exception 'lease lost' using errcode = 'EO008';\n  end if;\n  return v_xid;",
      "      ;\n  if not found then\n    raise exception 'lease lost' using errcode = 'EO008';\n  end if;\n  return v_xid;",
      SUITE,
      on('SC48, I1, I5: transaction of a step: after the lease, the first statement and the commit are refused'),
    ],
    'step-ends-without-lease': [
      '      and lease_until > pg_catalog.clock_timestamp()\n    for share;',
      '    for share;',
      SUITE,
      on('SC7, I5: a step that began in time and ends after its lease is rolled back'),
    ],
    'step-without-transaction-id': [
      "is distinct from p_xid::xid8 then\n    raise exception 'transaction ended' using errcode = 'EO004';\n  end if;\n  perform",
      'is null and false then\n  end if;\n  perform',
      'test/adapters/stores/postgres/job/jobs.test.ts',
      'B110: a step whose work gets commit past tx is not stored',
    ],
  }),
  ...inFile('src/adapters/stores/postgres/job/inserts.functions.sql', {
    'uncommitted-job-is-told': [
      "  if not pg_catalog.pg_try_advisory_xact_lock(p_key_lock) then\n    return 'busy';\n  end if;\n  if ",
      '  if ',
      SUITE,
      on('B27: an uncommitted job is not reported as existing, and exists exactly once after its commit'),
    ],
  }),
  ...inFile('src/adapters/stores/postgres/job/operator.sql', {
    'former-keys-forgotten': [
      'where former_keys @> array[:providerKey::text]',
      'where former_keys @> array[:providerKey::text, null]',
      SUITE,
      on('B86, I11: a second charge with a former key is listed once, and each proof of it returns `unaccounted`'),
    ],
  }),
  ...inFile('src/adapters/stores/postgres/job/changes.functions.sql', {
    'proof-ignores-a-changed-effect': [
      "->> 'seen' <> p_seen",
      "->> 'seen' = ''",
      'test/adapters/stores/postgres/job/resolution.heavy.test.ts',
      'the effect gets its answer',
    ],
  }),
  ...inFile('src/adapters/stores/postgres/job/view.functions.sql', {
    'proof-ignores-a-new-owner': [
      "when p_query ? 'ignoresOwner' then",
      'when true then',
      'test/adapters/stores/postgres/job/resolution.heavy.test.ts',
      'the operation gets an owner',
    ],
  }),
  ...inFile('src/domain/act/proof-verdict.ts', {
    'not-applied-while-an-owner-calls': [
      "verdict: 'busy'",
      "verdict: 'store'",
      SUITE,
      on('I11: "not applied" is refused while an owner may be calling'),
    ],
    'first-answer-of-an-effect-replaced': [
      "{ effect: ['done', ",
      '{ effect: [',
      SUITE,
      on('I11: an effect keeps its first answer; a later proof gets `decided`, and nothing is audited'),
    ],
  }),
  ...inFile('src/domain/effect/next-action.ts', {
    'doubt-ignored': [
      "return hasReconcile ? 'reconcile' : 'unknown'",
      "return 'call'",
      'test/domain/effect/next-action.test.ts',
      'I10, I11, R17: with doubt nothing is called but by a key that is alive',
    ],
    'earlier-doubt-forgotten': [
      'return { refused: false, doubt: !settled, keySpoiled: false }',
      'return { refused: false, doubt: false, keySpoiled: false }',
      'test/domain/effect/next-action.test.ts',
      'R44, B86, B87: transient of the attempt, doubt before: true',
    ],
    'spoiled-key-sent-again': [
      'if (keyed && keyAlive && !keySpoiled) return',
      'if (keyed && keyAlive) return',
      'test/domain/effect/next-action.test.ts',
      'I10, I11, R17: with doubt nothing is called but by a key that is alive',
    ],
    'expired-key-sent-again': [
      'if (keyed && keyAlive && !keySpoiled) return',
      'if (keyed && !keySpoiled) return',
      'test/domain/effect/next-action.test.ts',
      'I10, I11, R17: with doubt nothing is called but by a key that is alive',
    ],
    'not-applied-believed-at-once': [
      'if (left > 0) return',
      'if (left > Number.POSITIVE_INFINITY) return',
      'test/domain/effect/next-action.test.ts',
      'not while the last attempt may still be under way',
    ],
  }),
  ...inFile('src/domain/effect/store-answer.ts', {
    'late-answer-dropped': [
      'if (!(error instanceof Suspended || isStoredRefusal(error))) await this.submit(known, value)',
      '',
      'test/domain/job/late-answer.test.ts',
      'I5, I11: an owner that finds itself replaced when it stores its answer has the answer stored as proof',
    ],
  }),
  ...inFile('src/domain/effect/intent.ts', {
    'changed-own-key-is-sent': [
      'const known = resumed(effect, state,',
      'const known = resumed({ ...effect, providerKey: key ?? effect.providerKey }, state,',
      'test/domain/effect/custom-key.test.ts',
      'memory R16, I10: with keyed, a key that changes between attempts is reported, and the first one is sent again',
    ],
  }),
  ...inFile('src/domain/effect/attempts.ts', {
    'key-made-anew-for-each-attempt': [
      'const call = { idempotencyKey: known.providerKey,',
      'const call = { idempotencyKey: this.#effect.keyOf(known.attempts),',
      'test/domain/job/run-memory.test.ts',
      'R16, I10: a keyed effect whose answer was lost is charged once',
    ],
  }),
  ...inFile('src/domain/effect/reconcile.ts', {
    'look-believed-against-the-provider': [
      'if (known.looks === LOOKS_REFUTED) return',
      'if (known.looks === LOOKS_REFUTED) known = { ...known, looks: 0 }\nif (false) return',
      'test/domain/job/contradictions.test.ts',
      'I11: an effect that the provider calls applied is not repeated because a look does not find it',
    ],
  }),
  ...inFile('src/domain/effect/result.ts', {
    'large-result-fails-the-effect': [
      'const { stored, told } = encodeDone(plain, port.resultBytesMax)',
      'const stored = { outcome: encodeOutcome(plain, port.resultBytesMax), outcomeVersion: 1 }; const told = stored',
      'test/domain/job/large-results.test.ts',
      'I11, at-most-once: a result that is too large to be kept is no failure: the operation goes on with it',
    ],
  }),
  ...inFile('src/domain/provider/fetch-response.ts', {
    'body-of-a-failed-fetch-is-not-read': [
      "await result.text().catch(() => '')",
      "''",
      'test/domain/job/strange-calls.test.ts',
      'the codes in the body of a failed Response reach the refusal',
    ],
  }),
  ...inFile('src/domain/effect/call-with-timeout.ts', {
    'request-shared-between-attempts': [
      'return JSON.parse(request) as Request',
      'return (((frozen as unknown as Record<string, unknown>)[request] ??= JSON.parse(request)) as Request)',
      'test/domain/job/run-memory.test.ts',
      'I10: changes that an attempt makes to its request are not sent by the next attempt',
    ],
  }),
  ...inFile('src/domain/job/owner/run-handler.ts', {
    'steps-left-running-forgotten': [
      'if (!run.isIdle) await',
      'if (false) await',
      'test/domain/job/left-running.test.ts',
      'I11: an operation does not succeed while a charge that its handler has not waited for may have happened',
    ],
  }),
  ...inFile('src/domain/job/step/op-run.ts', {
    'step-of-a-stopped-owner-ends-the-process': [
      'if (held.stopped !== undefined) void handled(answer)',
      '',
      'test/domain/job/left-running.test.ts',
      'R31: a memo that its handler does not wait for yet ends no process when the operation is given back',
    ],
  }),
  ...inFile('src/domain/job/step/admission.ts', {
    'caught-failure-not-stored': [
      "!== 'refused') await this.failures.store()",
      "!== 'refused') {}",
      FAILURES,
      'does not run again after its refund',
    ],
  }),
  ...inFile('src/domain/job/step/failures.ts', {
    'retryable-error-stored': ['error.retryable', 'false', FAILURES, 'a retryable error is not stored'],
    'failure-forgotten-off-the-path': [
      '|| unreached !== undefined',
      '',
      FAILURES,
      'its step is refused while the refund after it has not been reached',
    ],
  }),
  ...inFile('src/domain/job/step/history.ts', {
    'forgotten-failure-permits-for-ever': [
      'fence > forgottenAt',
      'forgottenAt < 0n',
      FAILURES,
      'a forgotten failure does not let its step run',
    ],
    'order-of-steps-not-compared': [
      'if (this.isOrdered && there !== undefined && there.name !== name) {',
      'if (false) {',
      'test/domain/job/history.test.ts',
      'another name in its place is STEP_CHANGED',
    ],
    'step-left-out-unnoticed': [
      'if (isLeftOut) throw',
      'if (false) throw',
      'test/domain/job/history.test.ts',
      'ending without a stored step is STEP_CHANGED',
    ],
  }),
  ...inFile('src/adapters/runners/delivery/deliver.ts', {
    'outage-counted-as-lost-at-work': [
      ' || !wasAtWork(error)) return',
      ') return',
      'test/adapters/runners/lost-connection.heavy.test.ts',
      'SC50: an outage makes no job poison, however often it is delivered meanwhile',
    ],
    'lost-connection-not-counted': [
      "if (guarded.mode !== 'atomic' || !isOnceError(error) || !wasAtWork(error)) return undefined",
      "if (guarded.mode === 'atomic' || !isOnceError(error) || !wasAtWork(error)) return undefined",
      'test/adapters/runners/lost-connection.heavy.test.ts',
      'SC54: a job whose statement crashes the server is poison after 10 deliveries, and not before',
    ],
  }),
  ...inFile('src/domain/act/proof-verdict.ts', {
    'late-answer-beside-a-later-call': [
      'answeredAttempt !== attempt',
      'answeredAttempt === attempt',
      SUITE,
      on('I11: without a provider key, a late answer is unaccounted if the result of a later call is stored'),
    ],
    'second-charge-under-one-key': [
      '|| attempts < 2',
      '|| attempts < 3',
      'test/domain/effect/custom-key.test.ts',
      'only the webhook of the first charge lists a call',
    ],
    'late-answer-in-a-new-life': [
      ' && isSameLife(facts, call)',
      '',
      SUITE,
      on('I11, SC20: the answer to a call says nothing about another request, nor about a later life of its key'),
    ],
  }),
  ...inFile('src/domain/act/proof.ts', {
    'further-charge-after-account': [
      ' || hasNewId',
      '',
      'test/domain/effect/provider-failures.test.ts',
      'is listed again by a further charge',
    ],
  }),
  ...inFile('src/domain/job/owner/claim-and-run.ts', {
    'handler-begins-behind-stop': [
      'if (engine.runs.isStopping) throw new Stopping()',
      '',
      'test/domain/job/stop.test.ts',
      'a run that is claiming when the process stops gives its lease back: its handler does not start',
    ],
  }),
  ...inFile('src/domain/lease/lease.ts', {
    'own-deadline-ignored': [
      'if (late >= 0) this.lose(',
      'if (late >= 1e9) this.lose(',
      'test/domain/job/held-lease.test.ts',
      'I5, SC7: an owner that was held up past its lease notices before it does anything else',
    ],
    'deadline-counted-from-the-answer': [
      '          held.extend(startedMs)',
      '          held.extend(performance.now())',
      'test/domain/job/held-lease.test.ts',
      'B25: a renewal counts from before it was sent',
    ],
  }),
]
