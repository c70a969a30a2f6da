/**
 * Whole comments for functions whose migration describes only its change. A released migration is never edited, so these
 * take the place of its comments in schema/. Delete an entry when a later migration replaces its function.
 */

const NO_PREDICATE_LOCK = 'Takes no predicate lock, which would fail SERIALIZABLE transactions with unrelated keys.'
const shorter = (lacks: string) => `As the longest form below, without ${lacks}.`

/** By the number of the migration and the name of the function. */
export const WHOLE_COMMENTS: Readonly<Record<string, string>> = {
  '0042 claim': `Asks the question of gate without aborting, for a transaction that belongs to the caller (once.in(tx).claim).
${NO_PREDICATE_LOCK}`,

  '0042 gate': `Decides one attempt inside its own transaction; raising aborts it, so that a first statement sent in the same
trip cannot run for a duplicate (I4). VOLATILE: each statement below has a fresh snapshot in READ COMMITTED,
which is what lets the look-up see a record committed just before the lock was free.
  EO001  the same payload is being worked on        EO003  another payload is being worked on under this key
  EO002  a live record exists                       EO007, EO005  as in open
Order matters: every owner takes the payload's lock first, so being refused only the key's lock means that
another payload holds it.
Returns the transaction's id. The statement that writes the record compares it, so a work that ended this
transaction (COMMIT, ROLLBACK, COMMIT + BEGIN) can never be recorded as done.
${NO_PREDICATE_LOCK}`,

  '0037 job_cancel': `Answers as src/contracts/store/job/cancel.ts describes. p_kind null: any kind. p_actor null: not audited.
A cancel also takes a refused job off the list, or reaches the run that a redrive has started for it.`,

  '0028 job_end': `Ends an unfinished operation with an outcome, and fences its owner if it has one. An operation that is parked, or one of
whose effects may have happened, is kept: only its proof or a person ends it (I11). So is one that is cancelled or has a
stored rejection: its replacement would skip its compensation. Answers ended, kept, decided, missing.`,

  '0034 job_enqueue': `${shorter('the retention, the doubt and the family')} It takes a predicate lock.`,
  '0056 job_enqueue': shorter('the family'),
  '0057 job_enqueue': `Stores a job in the caller's own transaction, in one write with its digests, trace, starter, retention and family, and
passes on the doubt of the starter. Every kind of attempt takes or asks for the key's lock. A transaction that holds it
may or may not commit, so it is not known yet whether the job exists (B27).
${NO_PREDICATE_LOCK}
Answers stored, exists, busy, ended (it is not the transaction that asked for p_xid).`,

  '0034 job_keep_start': shorter('the retention, the doubt and the causes'),
  '0056 job_keep_start': shorter('the causes'),
  '0057 job_keep_start': `Adds the digests, trace, starter, retention and causes to the job that another function has just written with p_token,
passes on the doubt of the starter, and returns that function's answer.
The statement that called it cannot see the new row; a volatile function can.`,

  '0057 job_rerun': `Answers as \`rerun\` in src/contracts/store/effect/refused-work.ts, and copies the family to the new run.
The key's lock keeps a start with \`latest\` out.`,

  '0028 job_resolve': `Attaches an outcome to an unfinished operation that no owner holds. An operation that is cancelled or has a stored
rejection cannot succeed. Answers resolved, decided, notFound, busy.`,

  '0032 job_write_steps': shorter('the verdict and the hashes'),
  '0036 job_write_steps': shorter('the hashes'),
  '0043 job_write_steps': `Stores steps of operations that are owned by live leases and not locked, with their evidence, facts and hashes, and the
verdict of a call with \`mayStay\`. Answers one letter for each: s = stored, e = a step of this name is there,
f = not owned, or locked.`,

  '0040 operation_version': `Changes with each claim, step, proof and act, and with the number of rows that a person has accepted for a call, but not
with the renewal of a lease. Null if there is no such operation.`,

  '0018 provisional_keep': `A provisional outcome is stored in a parked row, which is marked by not_applied being true or false. No release returns
the outcome of a parked row. A reader has to commit the final state first, so the row's lock decides between it and undo.
This trigger stops earlier releases from redriving such a row, or storing a proof in it.
It reads the history, because job_resolve has already overwritten the operation's row when the trigger runs.`,

  '0043 undo_operation': `Restores an operation, with the evidence and the hash of the result. Like undo_inbox and undo_outbox, it answers undone,
or the obstacle (src/contracts/store/admin/repair.ts).`,

  '0056 refuse_hidden_rows': `Raises EO014 if row security may hide rows of the tables whose names are like p_tables. Policies that let this role read
and change every row are accepted, and so are the application's own policies on the ledger.`,

  '0010 effect_resolve': `Attaches a proven result to an effect, named by operation and name, or by the key that its provider was given.
p_state: done, refused, notApplied. Answers resolved, decided, unaccounted, notFound, busy.
The operation's row is locked first, as by every statement that changes a step: the owner's own change waits, and then
finds the effect decided.`,

  '0051 effect_unaccounted':
    'Notes that a call with p_key was applied, or may have been. Answers unaccounted, or decided when that is accounted for.',

  '0051 step_erase_facts': `Removes the facts and the hashes when an erasure empties request_hash. The erasure of an older release does not know them,
and a later one skips what is erased.`,
}
