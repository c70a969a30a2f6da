/** Serves one checkout, and is killed after the provider has charged and before its answer is stored. */
import pg from 'pg'
import { postgres } from '../../../src/adapters/stores/postgres/index.ts'
import { createOnce } from '../../../src/index.ts'
import { type At, chargeAndBook, chargeEffect } from '../scenes/charge.ts'
import { checkout, type Steps } from '../scenes/checkout.ts'

const { url, at, name } = JSON.parse(process.argv[2] ?? '') as { url: string; at: At; name: string }
const once = createOnce({ store: postgres(new pg.Pool({ connectionString: url })) })
const handler: Steps = (op, charge) =>
  chargeAndBook(op, at, charge, {
    async call(request, context) {
      const answer = await chargeEffect(at, charge).call(request, context)
      process.kill(process.pid, 'SIGKILL')
      return answer
    },
  })
await checkout(once, handler, once.define(name, { handler }))(name)
