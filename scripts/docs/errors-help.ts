/** Causes and remedies of each error code, in Markdown: the part of docs/errors.md that a running program does not need. */
import type { ErrorCode } from '../../src/shared/errors.ts'

const LIST = `\`\`\`sh
npx --no effectively-once list
\`\`\``

export const HELP: Readonly<Record<ErrorCode, string>> = {
  IDEMPOTENCY_KEY_MISSING: `
**Cause.** The client did not send the header \`Idempotency-Key\`, or \`key\` of the operation is undefined.

**What to do.** Let the client create one key for each action of the user, for instance \`crypto.randomUUID()\` when the form opens, and
send the same key with every retry. \`effectively-once/client\` does this. If a route also serves clients without keys, set
\`required: false\`; their requests are not protected against repeats.`,

  IDEMPOTENCY_KEY_INVALID: `
**Cause.** The key is empty, longer than 255 bytes, sent in two headers, or contains control characters. With \`strictKeys\` a
route also refuses a key without quotes. The response of a route has a \`reason\`.

**What to do.** Correct the client. Nothing was done under this key.`,

  IDEMPOTENCY_KEY_REUSED: `
**Cause.** Usually one of these:

- The client uses one key for two different requests, for instance one key for each customer.
- The request contains a value that changes with every attempt, such as a time stamp or a counter.
- Two kinds of operations share a scope, or a job with this key exists under another kind.
- A payment was declined, and its job was added again with another card. [Begin a new attempt](jobs/steps.md#pay-again-with-another-card-after-a-decline) instead.

**What to do.** Create a new key for each new request. If a field changes between retries, name it in \`ignoreMembers\`. Or select the
fields that matter, with the route's option \`fingerprint\` or by passing only those as \`payload\`. [Fingerprints](requests/routes.md) explains which payloads are equal.`,

  OPERATION_IN_PROGRESS: `
**Cause.** An earlier attempt is still running. If its process crashed, the key becomes free when the lease or \`timeoutMs\`
ends, after 30 seconds by default.

**What to do.** Retry with the same key after \`retryAfterMs\`. To let the second caller wait for the result instead, set
\`whenInProgress: 'wait'\`. If the error persists, see which jobs and calls of \`once.run\` are running:

\`\`\`sh
npx --no effectively-once list --only operations --state processing
\`\`\``,

  COMMIT_UNRESOLVED: `
**Cause.** The connection to the database broke after \`COMMIT\` was sent and before its result arrived, and the database could
not be asked in time.

**What to do.** Retry with the same key, or run the same command again. Never use a new key: the first attempt may have
committed.`,

  OUTCOME_UNKNOWN: `
**Cause.** A call to a provider got no clear response, and it is not safe to repeat the call. The effect has no \`reconcile\`, or
\`reconcile\` has no result yet.

**What to do.** Find the operation and the provider's key:

${LIST}

Look that key up at the provider. Then store what you found, with the id from \`list\` in \`$ID\`:

\`\`\`sh
npx --no effectively-once resolve "$ID" --effect charge --found '{"id":"ch_1","status":"succeeded"}' --actor ann --reason 'found in the dashboard'
npx --no effectively-once resolve "$ID" --effect charge --not-applied --actor ann --reason 'not in the dashboard'
\`\`\`

Then the operation continues: a job by itself, everything else with the next retry. Never use a new key before that, because
the customer could be charged twice. [Effects](jobs/steps.md) shows how \`reconcile\` and webhooks do this automatically.`,

  NOT_APPLIED: `
**Cause.** An operator resolved the whole operation as not applied. Calls that had taken effect stay, and [are listed](payments/refunds.md).

**What to do.** If the work is still wanted, start it with a new key; that repeats any finished steps. The old key gives this error until it expires.`,

  RESULT_UNAVAILABLE: `
**Cause.** The operation took place, but there is no result to return:

- The response of a route is older than \`responseRetentionMs\`, 24 hours by default.
- The result was too large, or a stream that lacks a part, and was not stored.
- The record was damaged or written by a newer release.

**What to do.** Read the resource that the operation created; the response of a route names it as \`resource\`.`,

  ERASED: `
**Cause.** The operation has ended, and \`erase\` has removed its data ([stored data](operate/data.md#erase-a-customer)). Its
key stays in use until its retention ends, whatever the payload of the retry is.

**What to do.** Treat the operation as ended. A new key would run it again.`,

  SECRET_MISSING: `
**Cause.** The record was written by a process whose \`secrets\` or \`encryption\` has a key that this process does not have:

- During a deploy that introduces or rotates a key, the old processes do not have it yet.
- A process with an old version of the package has met the record of a newer one.
- A key was removed while records that were written with it are still stored.

**What to do.** During a deploy, do nothing: callers retry and reach a process that has the key. Otherwise add the removed key to
\`secrets.keys\` or \`encryption.keys\` again.`,

  KEY_EXPIRED: `
**Cause.** The key is older than \`retentionMs\` and has no record, so the record of an earlier attempt may have been removed.
[\`whenExpired\`](operate/data.md#keys) is \`keep\` or \`refuse\`.

**What to do.** Check whether the operation took place. Only if it did not, send it with a new key. With \`whenExpired: 'keep'\` you
can instead redrive the parked key, and then retry with the same key.`,

  STORE_UNAVAILABLE: `
**Cause.** The message names the server, the database and the variable or option that they came from. Often one of these:

- \`DATABASE_URL\` is missing or wrong, so the driver tries \`localhost\`.
- The server is down, restarting, or has no free connections.
- The application does not give its clients back to the pool.

**What to do.** Check the connection with the same settings:

\`\`\`sh
psql "$DATABASE_URL" -c 'select 1'
\`\`\`

Retry with the same key. Nothing runs while the database is unavailable, and nothing is done twice afterwards.`,

  TOO_BUSY: `
**Cause.** The message names the limit: \`transactionsMax\`, \`acquireTimeoutMs\`, \`timeoutMs\`, \`inProgressMax\` or another one. A
handler that never ends its response also causes this error.

**What to do.** Retry with the same key. If it happens often, look for slow statements and for handlers that wait for other
services inside a transaction; then raise the limit, or the \`max\` of the pool.`,

  LEASE_LOST: `
**Cause.** The process was paused or could not reach the database for longer than \`leaseMs\`, so another one took the operation
over. Or \`once.stop()\` ended the work because this process shuts down, or the operation was cancelled.

**What to do.** Retry with the same key. If it happens without a shutdown, raise \`leaseMs\`, and look for code that blocks the
event loop.`,

  OPERATION_PARKED: `
**Cause.** The operation crashed its process 10 times (\`claimsMax\`) or failed 20 times (\`failuresMax\`). An operation can
also be parked after [12 hours of waiting for a provider](jobs/steps.md#outages), after a [refused call](payments/refunds.md), for a result
that is too large, or if it throws a step's error after a compensation. In that last case a redrive runs the step, so \`cancel\` it instead.

**What to do.** See the reason, fix the cause, and let the operation continue (\`$ID\` is its id from \`list\`):

\`\`\`sh
npx --no effectively-once list --state parked
npx --no effectively-once redrive "$ID" --actor ann --reason 'the address was corrected'
\`\`\`

Completed steps stay done. A job then runs by itself; an HTTP request or a \`once.run\` continues when its caller retries.`,

  STEP_CHANGED: `
**Cause.** The code has changed since the operation started: a step was renamed, removed or moved, or a call now has another request.
Or the handler has left the path that it took after [a failed step](payments/refunds.md#catch-the-error-of-a-step).

**What to do.** For jobs, raise \`version\`, and give the former version [both handlers](jobs/deploys.md#if-you-forgot-the-version), as in
\`earlier: { 1: [handler, former] }\`. Otherwise deploy the former code until its operations are finished. If steps run in parallel, set
\`unordered: true\`. If only [a request has changed](jobs/deploys.md#changed-requests),
\`redrive --accept-changed\` lets the operation continue, and \`cancel\` ends it and runs its refunds.`,

  RESPONSE_NOT_STORABLE: `
**Cause.** The response is larger than \`responseBytesMax\`, or has trailers. Everything was rolled back.

**What to do.** Return a smaller response, for instance the address of the file instead of the file. Or set
\`unstorable: 'pass'\`: then the response is sent, and a retry gets \`RESULT_UNAVAILABLE\`.`,

  NOT_A_TRANSACTION: `
**Cause.** One of these:

- \`once.in()\` got a pool, or a client on which \`BEGIN\` has not run.
- The callback ran \`COMMIT\` or \`ROLLBACK\` on \`tx\`, or used \`tx\` after it had returned.
- A statement failed and the callback caught the error. PostgreSQL cannot continue such a transaction.
- A query on a guarded pool ran [after its request had failed](requests/orms.md#queries-after-the-end).

**What to do.** Do not swallow the errors of statements. To continue after an error, run the statement inside a savepoint. Await every
statement before the callback returns.`,

  NESTED_OPERATION: `
**Cause.** The callback of an operation started another operation, or a step started another step. The inner one would commit
on its own, even if the outer one is rolled back.

**What to do.** Use \`once.in(tx)\` for work that belongs to the same transaction. Otherwise start the second operation after the
first one has returned.`,

  OUTCOME_NOT_REPRESENTABLE: `
**Cause.** The message names the value and where it is. Often it is a row with a date column, or a large integer.

**What to do.** Return plain data: \`created.toISOString()\`, \`String(total)\`, or only the id. The transaction was rolled back; an
operation of \`once.run\` stays open, and a retry continues it.`,

  OUTCOME_TOO_LARGE: `
**Cause.** The callback returned more than \`outcomeBytesMax\`, 256 KiB by default. Or a job's payload or result is
above \`jobPayloadBytesMax\`, 8 MiB by default. The message names the value and its limit.

**What to do.** Return an id instead of the content, or raise that option of \`createOnce\`. The transaction was rolled back;
an operation of \`once.run\` stays open, and a retry continues it.`,

  SCHEMA_MISSING: `
**Cause.** \`migrate\` has not run on this database since the last update, the application is connected to another database, or its
role lacks rights. MongoDB also causes this error if the server is older than 6.0, or is a standalone server without transactions.

**What to do.** The message names the database. See what is missing, then create it:

\`\`\`sh
npx --no effectively-once migrate --dry-run
npx --no effectively-once migrate
\`\`\`

If the message names a role, run the \`GRANT\` statements that it contains as the owner of the tables, here for the role \`app\`:

\`\`\`sql
grant usage on schema effectively_once to app;
grant select, insert, update, delete on all tables in schema effectively_once to app;
grant usage on all sequences in schema effectively_once to app;
\`\`\`

Tables of later releases need the same rights. Run the statements again after each \`migrate\`, or use
\`alter default privileges\`.`,

  SCHEMA_NEWER: `
**Cause.** A newer release migrated the tables in a way that this release cannot work with. Compatible changes do not cause this
error.

**What to do.** Deploy the newer release in every process that uses this database. If the message says that a migration file
or the functions differ, an installed package was changed: install it again.`,

  REPLICA_REFUSED: `
**Cause.** The pool is connected to a standby, to a server that is read-only after a failover, or with a role that has
\`default_transaction_read_only\`.

**What to do.** After a [fail-over](operate/restore.md#fail-overs), do nothing: the connection is replaced, and a retry succeeds. If
the error lasts, connect to the primary. This query must return \`f\`:

\`\`\`sh
psql "$DATABASE_URL" -c 'select pg_is_in_recovery()'
\`\`\``,

  HORIZON_TOO_SHORT: `
**Cause.** A repeat [can come later](operate/data.md) than \`retentionMs\`, and would be applied twice. The given retention is
shorter than \`horizonMs\`, than the \`horizon\` of \`createOnce\`, or than the repeats of a webhook's provider.

**What to do.** Raise or remove \`retentionMs\`, or set a lower \`horizonMs\` if repeats really cannot come back that late.`,

  WRONG_ENVIRONMENT: `
**Cause.** The option \`environment\` of \`postgres()\` differs from the name that the database remembers. Either the process is
connected to the wrong database, or the database is a copy, whose events and jobs belong to the original. Background parts
also report this code, without that option, while they wait in a dump that is not adopted.

**What to do.** Check the connection settings. Then see [Moving and copying the database](operate/restore.md).`,
}
