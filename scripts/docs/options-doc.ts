/**
 * Options: the text of docs/reference/options.md, made from the interfaces of `src` and their docstrings.
 *
 * A docstring describes the option, then has `Default X; MIN to MAX.` or marks one value as `(default)`; a required
 * option has neither. Events are the members of a union, each with a comment that says when it is emitted.
 */

import * as ts from 'typescript/ast'
import { API, ModuleKind, ScriptTarget, SymbolFlags, type Type } from 'typescript/sync'
import { CLOUD_EVENTS_OPTIONS } from '../../src/adapters/brokers/cloud-events.ts'
import { KAFKA_OPTIONS, KAFKA_TOPIC_OPTIONS } from '../../src/adapters/brokers/kafka/options.ts'
import { BROKER_OPTIONS, QUEUE_OPTIONS } from '../../src/adapters/brokers/rabbitmq/options.ts'
import { SERVICE_BUS_OPTIONS, SERVICE_BUS_QUEUE_OPTIONS } from '../../src/adapters/brokers/service-bus/options.ts'
import { LAMBDA_OPTIONS } from '../../src/adapters/brokers/sqs/lambda.ts'
import { SNS_OPTIONS, SQS_OPTIONS, SQS_QUEUE_OPTIONS } from '../../src/adapters/brokers/sqs/options.ts'
import { PROMETHEUS_OPTIONS } from '../../src/adapters/prometheus/options.ts'
import { COSMOS_OPTIONS } from '../../src/adapters/stores/cosmos/options.ts'
import { JOIN_MONGOOSE_OPTIONS } from '../../src/adapters/stores/mongodb/transaction/mongoose.ts'
import { postgresOptions } from '../../src/adapters/stores/postgres/options.ts'
import { COMPARE_OPTIONS } from '../../src/admin/comparison/compare.ts'
import { ERASE_OPTIONS } from '../../src/admin/erasure/options.ts'
import { PURGE_OPTIONS } from '../../src/admin/purge/options.ts'
import { EFFECT_OPTIONS } from '../../src/domain/effect/settings.ts'
import { INBOX_OPTIONS } from '../../src/domain/inbox/hosted/create-inbox.ts'
import { CONSUMER_OPTIONS } from '../../src/domain/inbox/settings.ts'
import { KIND_OPTIONS } from '../../src/domain/job/define-options.ts'
import { RUN_OPTIONS, STEP_OPTIONS, STOP_OPTIONS } from '../../src/domain/job/options.ts'
import { START_OPTIONS } from '../../src/domain/job/start/options.ts'
import { START_MANY_OPTIONS } from '../../src/domain/job/start/start-many.ts'
import { WORKER_OPTIONS } from '../../src/domain/job/worker/options.ts'
import { TIMED_WORK_OPTIONS } from '../../src/domain/lifecycle/timed-options.ts'
import { LISTEN_OPTIONS } from '../../src/domain/listener/options.ts'
import { STATEMENT_OPTIONS, TRANSACTION_OPTIONS } from '../../src/domain/operation/options.ts'
import { OUTBOX_OPTIONS } from '../../src/domain/outbox/options.ts'
import { REFUND_OPTIONS } from '../../src/domain/payment/refund-kind.ts'
import { RELAY_OPTIONS } from '../../src/domain/relay/options.ts'
import { HORIZON_OPTIONS } from '../../src/domain/retention/retry-horizon-check.ts'
import { KIND_SCHEDULE_OPTIONS, SCHEDULER_OPTIONS } from '../../src/domain/schedule/options.ts'
import { ROUTE_OPTIONS } from '../../src/http/option-table.ts'
import { WEBHOOK_OPTIONS } from '../../src/http/webhook/options.ts'
import { ONCE_OPTIONS } from '../../src/once/create-once.ts'
import { slugOf } from './markdown.ts'
import { missingFacts, type Table } from './option-facts.ts'

interface Section {
  readonly title: string
  /** File and name of the interface, and the table that its docstrings must agree with. */
  readonly options?: readonly [file: string, name: string, table?: Table]
  /** Leaves out the other options, which another section has. */
  readonly only?: readonly string[]
  readonly events?: readonly [file: string, name: string]
  readonly text?: string
}

const SECTIONS: readonly Section[] = [
  { title: 'createOnce', options: ['src/once/create-once.ts', 'OnceOptions', ONCE_OPTIONS] },
  { title: 'The `outbox` of createOnce', options: ['src/domain/outbox/options.ts', 'OutboxOptions', OUTBOX_OPTIONS] },
  {
    title: 'The `horizon` of createOnce',
    options: ['src/domain/retention/retry-horizon-check.ts', 'HorizonOptions', HORIZON_OPTIONS],
  },
  {
    title: 'postgres',
    text: '`postgresJs` takes the same options.',
    options: ['src/adapters/stores/postgres/options.ts', 'PostgresOptions', postgresOptions({})],
  },
  { title: 'pglite', options: ['src/adapters/stores/pglite/index.ts', 'PgliteOptions'] },
  { title: 'mongodb', options: ['src/adapters/stores/mongodb/index.ts', 'MongoOptions'] },
  {
    title: 'joinMongoose',
    options: ['src/adapters/stores/mongodb/transaction/mongoose.ts', 'JoinMongooseOptions', JOIN_MONGOOSE_OPTIONS],
  },
  { title: 'cosmos', options: ['src/adapters/stores/cosmos/options.ts', 'CosmosOptions', COSMOS_OPTIONS] },
  {
    title: 'Routes',
    text: 'Options of `idempotency` in every framework module. `run` takes options of [`once.run`](#oncerun).',
    options: ['src/http/options.ts', 'RouteOptions', ROUTE_OPTIONS],
  },
  {
    title: 'webhook',
    text: 'Options of `webhook` in every framework module. Those of providers are in [Webhooks](../requests/webhooks.md#providers).',
    options: ['src/http/webhook/options.ts', 'WebhookOptions', WEBHOOK_OPTIONS],
  },
  { title: 'encryption', options: ['src/encryption/key-ring.ts', 'EncryptionKeys'] },
  {
    title: 'once.transaction',
    options: ['src/domain/operation/options.ts', 'TransactionOptions', TRANSACTION_OPTIONS],
  },
  { title: 'once.statement', options: ['src/domain/operation/options.ts', 'StatementOptions', STATEMENT_OPTIONS] },
  { title: 'once.run', options: ['src/domain/job/options.ts', 'RunOptions', RUN_OPTIONS] },
  { title: 'op.transaction', options: ['src/domain/job/options.ts', 'StepTransactionOptions', STEP_OPTIONS] },
  { title: 'op.effect', options: ['src/domain/effect/undo-options.ts', 'AllEffectOptions', EFFECT_OPTIONS] },
  { title: 'once.stop', options: ['src/domain/job/options.ts', 'StopOptions', STOP_OPTIONS] },
  { title: 'once.define', options: ['src/domain/job/define-options.ts', 'AllKindOptions', KIND_OPTIONS] },
  { title: 'once.defineRefund', options: ['src/domain/payment/refund-kind.ts', 'OwnRefundOptions', REFUND_OPTIONS] },
  {
    title: 'add, start and startIn of a kind',
    options: ['src/domain/job/start/options.ts', 'StartOptions', START_OPTIONS],
  },
  {
    title: 'startMany of a kind',
    options: ['src/domain/job/start/start-many.ts', 'StartManyOptions', START_MANY_OPTIONS],
  },
  {
    title: 'once.worker',
    options: ['src/domain/job/worker/options.ts', 'WorkerOptions', WORKER_OPTIONS],
    events: ['src/domain/job/worker/events.ts', 'WorkerEvent'],
  },
  {
    title: 'once.work with forMs',
    options: ['src/domain/lifecycle/timed-options.ts', 'TimedWorkOptions', TIMED_WORK_OPTIONS],
  },
  {
    title: 'once.schedule',
    options: ['src/domain/schedule/options.ts', 'SchedulerOptions', SCHEDULER_OPTIONS],
    events: ['src/domain/schedule/events.ts', 'SchedulerEvent'],
  },
  {
    title: 'kind.schedule',
    options: ['src/domain/job/kind-schedules.ts', 'KindScheduleOptions', KIND_SCHEDULE_OPTIONS],
  },
  {
    title: 'once.relay',
    options: ['src/domain/relay/options.ts', 'RelayOptions', RELAY_OPTIONS],
    events: ['src/domain/relay/events.ts', 'RelayEvent'],
  },
  {
    title: 'once.consumer',
    options: ['src/domain/inbox/options.ts', 'LiveConsumerOptions', CONSUMER_OPTIONS],
    events: ['src/domain/inbox/events.ts', 'ConsumerEvent'],
  },
  {
    title: 'once.inbox',
    text: 'It has the options and events of [`once.consumer`](#onceconsumer), without `source`, `replies`, `prefetch`, `whenMismatch` and `stopTimeoutMs`.',
    options: ['src/domain/inbox/hosted/options.ts', 'InboxOwnOptions', INBOX_OPTIONS],
  },
  { title: 'sqsLambda', options: ['src/adapters/brokers/sqs/lambda.ts', 'SqsLambdaOptions', LAMBDA_OPTIONS] },
  { title: 'once.listen', options: ['src/domain/listener/options.ts', 'ListenOptions', LISTEN_OPTIONS] },
  { title: 'A listener', options: ['src/domain/listener/options.ts', 'LiveListener'] },
  {
    title: 'asCloudEvents',
    options: ['src/adapters/brokers/cloud-events.ts', 'CloudEventsOptions', CLOUD_EVENTS_OPTIONS],
  },
  { title: 'rabbitmq', options: ['src/adapters/brokers/rabbitmq/options.ts', 'RabbitBrokerOptions', BROKER_OPTIONS] },
  {
    title: 'rabbitmqQueue',
    options: ['src/adapters/brokers/rabbitmq/options.ts', 'RabbitQueueOptions', QUEUE_OPTIONS],
  },
  {
    title: 'serviceBus',
    options: ['src/adapters/brokers/service-bus/options.ts', 'ServiceBusOptions', SERVICE_BUS_OPTIONS],
  },
  {
    title: 'serviceBusQueue',
    options: ['src/adapters/brokers/service-bus/options.ts', 'ServiceBusQueueOptions', SERVICE_BUS_QUEUE_OPTIONS],
  },
  { title: 'kafka', options: ['src/adapters/brokers/kafka/options.ts', 'KafkaBrokerOptions', KAFKA_OPTIONS] },
  { title: 'kafkaTopic', options: ['src/adapters/brokers/kafka/options.ts', 'KafkaTopicOptions', KAFKA_TOPIC_OPTIONS] },
  { title: 'sqs', options: ['src/adapters/brokers/sqs/options.ts', 'SqsOptions', SQS_OPTIONS] },
  { title: 'sns', options: ['src/adapters/brokers/sqs/options.ts', 'SnsOptions', SNS_OPTIONS] },
  { title: 'sqsQueue', options: ['src/adapters/brokers/sqs/options.ts', 'SqsQueueOptions', SQS_QUEUE_OPTIONS] },
  {
    title: 'Runners',
    text: 'Options of the wrappers of all [job runners](../events/other-tools.md). In the following tables, `timeOf` takes the place of `madeAt`. In BullMQ, `lockDurationMs` also limits `leaseMs`. In pg-boss, the expiry of a job limits `timeoutMs`, and sets its default with steps.',
    options: ['src/adapters/runners/delivery/options.ts', 'IntentOptions'],
  },
  { title: 'Runners in one transaction', options: ['src/adapters/runners/delivery/options.ts', 'AtomicOptions'] },
  { title: 'Runners with steps', options: ['src/adapters/runners/delivery/options.ts', 'LeasedOptions'] },
  runner('processor of BullMQ', 'bullmq', 'BullOptions'),
  runner('workHandler of pg-boss', 'pg-boss', 'BossOptions'),
  runner('task of Graphile Worker', 'graphile-worker', 'TaskOptions'),
  { title: 'prometheus', options: ['src/adapters/prometheus/options.ts', 'PrometheusOptions', PROMETHEUS_OPTIONS] },
  { title: 'once.chunk', options: ['src/domain/progress/chunk.ts', 'ChunkOptions'] },
  {
    title: 'once.admin.compare',
    options: ['src/admin/comparison/options-and-report-types.ts', 'CompareOptions', COMPARE_OPTIONS],
  },
  { title: 'once.admin.purge', options: ['src/admin/purge/options.ts', 'PurgeOptions', PURGE_OPTIONS] },
  { title: 'once.admin.erase', options: ['src/admin/erasure/options.ts', 'EraseOptions', ERASE_OPTIONS] },
  { title: 'createLedger', options: ['src/adapters/ledger/public-types.ts', 'LedgerOptions'] },
  {
    title: 'createOperation',
    text: 'This and the following sections are about [the client](../requests/client.md), `effectively-once/client`. The client does not refuse unknown options.',
    options: ['src/client/operation.ts', 'OperationOptions'],
  },
  { title: 'The `backoff` of createOperation', options: ['src/client/backoff.ts', 'BackoffOptions'] },
  {
    title: 'resumeOperations',
    text: 'It also takes the options of [`createOperation`](#createoperation) from `storage` on. `pendingOperations` takes those and `origins`.',
    options: ['src/client/resume.ts', 'ResumeOptions'],
    only: ['atOnce', 'origins', 'signal'],
  },
  {
    title: 'retryBudget',
    text: '`retryBudget()` makes a value for the option `budget`. Each retry costs tokens, and each response that is not a server failure refunds some, so the client stops retrying while most requests fail. First attempts are free.',
    options: ['src/client/retry-budget.ts', 'RetryBudgetOptions'],
  },
  { title: 'indexedDbStorage', options: ['src/client/storages/indexed-db.ts', 'IndexedDbOptions'] },
  { title: 'localStorageStorage', options: ['src/client/storages/local-storage.ts', 'LocalStorageOptions'] },
  { title: 'fileStorage', options: ['src/client/storages/file.ts', 'FileStorageOptions'] },
  { title: 'memoryStorage', options: ['src/client/storages/memory.ts', 'MemoryStorageOptions'] },
]

function runner(title: string, folder: string, name: string): Section {
  return {
    title,
    text: 'It also takes the options of [all runners](#runners), and those of its `mode`.',
    options: [`src/adapters/runners/${folder}/index.ts`, name],
    only: ['lockDurationMs', 'onPoison', 'waitMs', 'schema'],
  }
}

/** The options that open the page, by the title of their section, each with the reason to set it. */
const COMMON: Readonly<Record<string, Readonly<Record<string, string>>>> = {
  createOnce: {
    store: 'name your database',
    logger: 'send warnings to your logger',
    errorDetails: 'log and store the text of your errors',
    secrets: 'keep payloads from being guessed from their stored hashes',
  },
  Routes: {
    scope: "keep each customer's keys apart",
    mode: 'choose between one transaction and several steps',
    retentionMs: 'say how long a key is remembered',
  },
  'once.define': {
    key: 'say which payloads are the same job',
    handler: "do the job's work",
    schema: 'check and type the payload',
    failuresMax: 'say when a failing job is parked',
    limit: 'limit how many jobs run',
    whenUnused: 'refund a payment that its job does not use',
  },
  'op.effect': {
    request: 'give the data to send',
    call: 'send that data to the provider',
    delivery: 'decide what follows a lost response',
    provider: "say how the provider's keys and errors work",
    reconcile: 'ask the provider whether a call took effect',
    facts: "store a payment's amount, reference and direction",
    undo: 'reverse the call if its operation is rejected',
  },
}

const INTRODUCTION = `# Options and events

<!-- Generated from the docstrings in src by \`npm run docs:options\`; do not edit. -->

Most applications need only these options. The links lead to their defaults and bounds.
`

const CONVENTIONS = `An unknown option, or one out of its bounds, is a \`TypeError\` that names it. Names say the unit: \`...Ms\` is milliseconds,
\`...Bytes\` is bytes. An \`onEvent\` callback gets one of the events listed below the options; its name is in the field
\`event\`.

An option that is "only for the horizon" changes no setting of the broker. The package uses it to calculate
[how late a duplicate can arrive](../operate/data.md). The [glossary](../start/how-it-works.md#glossary) explains words such as lane, lease and mark.
`

const files = [...new Set(SECTIONS.flatMap(({ options, events }) => [options?.[0], events?.[0]]))].filter(
  (file) => file !== undefined,
)
const program = new API().createProgram(files, {
  target: ScriptTarget.ESNext,
  module: ModuleKind.NodeNext,
  allowImportingTsExtensions: true,
  noEmit: true,
  strict: true,
})
const { checker } = program.getProject()

function declarationOf(file: string, name: string): ts.InterfaceDeclaration | ts.TypeAliasDeclaration {
  const found = program
    .getSourceFile(file)
    ?.statements.find(
      (one): one is ts.InterfaceDeclaration | ts.TypeAliasDeclaration =>
        (ts.isInterfaceDeclaration(one) || ts.isTypeAliasDeclaration(one)) && one.name.text === name,
    )
  if (found === undefined) throw new Error(`${file} has no ${name}`)
  return found
}

/** A docstring on one line, without ids of tests, and with commas in numbers outside of code. */
function lineOf(docstring: string): string {
  return docstring
    .replaceAll(/\s+/g, ' ')
    .replaceAll(/ \((?:(?:I|R|B|SC|T)\d+(?:, )?)+\)/g, '')
    .replaceAll(/`[^`]*`|(?<=\d)_(?=\d{3})/g, (found) => (found === '_' ? ',' : found))
    .replaceAll('|', '\\|')
    .trim()
}

/** An editor shows a docstring alone, but the page says once that names have the unit. */
function withoutUnit(name: string, text: string): string {
  return /Ms$|[bB]ytesMax$/.test(name) ? text.replace(/, (?:milliseconds|bytes)(?=[.;:])/, '') : text
}

const DEFAULT = /(?:^|(?<=\. ))Default:? (?<value>.+?(?:\. [\d,]+ to .+?)?)\.(?= |$)/
const NAMED = /(`[^`]+`) \(default\)/

function optionRows([file, name, table]: NonNullable<Section['options']>, only: Section['only']): readonly string[] {
  const type = checker.getTypeAtLocation(declarationOf(file, name))
  const current = checker.getPropertiesOfType(type).filter((option) => only?.includes(option.name) ?? true)
  return current.map((option) => {
    const docstring = option.getDocumentationComment(checker)
    const missing = table === undefined ? '' : missingFacts(table, option.name, docstring).join('; ')
    if (missing !== '') throw new Error(`${file}: the docstring of ${name}.${option.name} needs: ${missing}`)
    const text = withoutUnit(option.name, lineOf(docstring))
    if (text === '') throw new Error(`${file}: ${name}.${option.name} has no docstring`)
    const isOptional = (option.flags & SymbolFlags.Optional) !== 0
    const value = DEFAULT.exec(text)?.groups?.['value'] ?? NAMED.exec(text)?.[1] ?? (isOptional ? '' : 'required')
    return `| \`${option.name}\` | ${text.replace(DEFAULT, '').replaceAll('  ', ' ').trim()} | ${value} |`
  })
}

/** @param firstIn - For each row so far, the title of its section. A row that is there already becomes a link. */
function optionTable(rows: readonly string[], title: string, firstIn: Map<string, string>): string {
  const own = rows.filter((row) => !firstIn.has(row))
  const others = new Set(rows.flatMap((row) => firstIn.get(row) ?? []))
  const links = [...others].map((other) => {
    const names = rows.filter((row) => firstIn.get(row) === other).map((row) => row.split(' ')[1])
    return `- ${names.join(', ')}: as in [${other}](#${slugOf(other)})\n`
  })
  for (const row of own) firstIn.set(row, title)
  const table = `| Option | What it does | Default; bounds |\n| --- | --- | --- |\n${own.join('\n')}\n`
  return [own.length > 0 ? table : '', links.join('')].filter((part) => part !== '').join('\n')
}

function eventRows([file, name]: readonly [string, string]): string {
  const declaration = declarationOf(file, name)
  if (!ts.isTypeAliasDeclaration(declaration) || !ts.isUnionTypeNode(declaration.type))
    throw new Error(`${name} is not a union`)
  const source = declaration.getSourceFile()
  let before = declaration.type.getFullStart()
  const rows = declaration.type.types.flatMap((member) => {
    const comment = /\/\*\*([\s\S]*?)\*\//.exec(source.text.slice(before, member.getStart(source)))?.[1]
    before = member.getEnd()
    const properties = checker.getPropertiesOfType(checker.getTypeFromTypeNode(member))
    const named = properties.map((property) => ({ property, names: literalsOf(checker.getTypeOfSymbol(property)) }))
    const { property, names } =
      named.find(({ property: { name: one }, names: all }) => one === 'event' && all.length > 0) ?? {}
    if (property === undefined || names === undefined) throw new Error(`${file}: a member of ${name} has no name`)
    if (comment === undefined) throw new Error(`${file}: the event ${names.join(', ')} of ${name} has no comment`)
    const others = properties.filter((one) => one !== property).map((one) => `\`${one.name}\``)
    return `| ${names.map((one) => `\`${one}\``).join(', ')} | ${lineOf(comment.replaceAll(/^\s*\*/gm, ''))} | ${others.join(', ')} |`
  })
  return `| \`event\` | When | Also has |\n| --- | --- | --- |\n${rows.join('\n')}\n`
}

/** Names of a string literal type or a union of them; none for any other type. */
function literalsOf(type: Type): readonly string[] {
  const parts = type.isUnionType() ? type.getTypes() : [type]
  return parts.every((part) => part.isStringLiteralType()) ? parts.map((part) => part.value) : []
}

function commonTable(): string {
  const rows = Object.entries(COMMON).flatMap(([title, purposes]) => {
    const { options, only } = SECTIONS.find((section) => section.title === title) ?? {}
    const known = options === undefined ? [] : optionRows(options, only)
    return Object.entries(purposes).map(([name, purpose]) => {
      const cell = `| \`${name}\` |`
      if (!known.some((row) => row.startsWith(cell))) throw new Error(`COMMON: "${title}" has no option ${name}`)
      return `${cell} [${title}](#${slugOf(title)}) | ${purpose} |`
    })
  })
  return `| Option | Of | Use it to |\n| --- | --- | --- |\n${rows.join('\n')}\n`
}

/** The expected text of docs/reference/options.md. */
export function optionsDoc(): string {
  const firstIn = new Map<string, string>()
  const opening = [INTRODUCTION, commonTable(), CONVENTIONS].join('\n')
  return SECTIONS.reduce((page, { title, text, options, only, events }) => {
    const parts = [
      `## ${title}\n`,
      text && `${text}\n`,
      options && optionTable(optionRows(options, only), title, firstIn),
      events && eventRows(events),
    ]
    return `${page}\n${parts.filter((part) => part !== undefined).join('\n')}`
  }, opening)
}
