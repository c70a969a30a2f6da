
import pg from 'pg'
import { createOnce } from 'effectively-once'
import { postgres } from 'effectively-once/postgres'
declare const connectionString: string
const pool = new pg.Pool({ connectionString })
const once = createOnce({ store: postgres(pool) })
import { SQS } from '@aws-sdk/client-sqs'
import { sqs, sqsQueue } from 'effectively-once/sqs'
declare const queueUrl: string, handle: () => void, inbox: import('effectively-once').Inbox
declare const id: string, type: string, headers: Record<string, string>, body: Uint8Array

{
const { outcome } = await inbox.receive({ id, type, headers, body }) // applied, duplicate, quarantined or waiting
}

export {}
