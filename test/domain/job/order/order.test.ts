import { describe, expect, test } from 'vitest'
import { memory } from '../../../../tools/memory/store/index.ts'
import { debounceCases } from './debounce.cases.ts'
import { headStartCases } from './head-start.cases.ts'
import { mailerOf, StoreShop } from './mailer.ts'
import { tenantCases } from './tenant.cases.ts'

const open = () => new StoreShop(memory())

describe('memory', () => {
  headStartCases(open)
  debounceCases(open)
  tenantCases(open)
})

test.for<[object, string]>([
  [{ headStartMs: -1 }, 'headStartMs'],
  [{ headStartMs: { days: 31 } }, 'headStartMs'],
  [{ delayMs: 1, delayMaxMs: 2 }, 'delayMaxMs needs whenExists'],
  [{ delayMs: 1, delayMaxMs: 2, whenExists: 'keepTime' }, 'delayMaxMs needs whenExists'],
  [{ delayMs: 2, delayMaxMs: 1, whenExists: 'latest' }, 'at least delayMs'],
])('add refuses %j', async ([options, message]) => {
  await expect(mailerOf(open()).add({ id: 'a' }, options)).rejects.toThrow(message)
})

test.for<[object, string]>([
  [{ perScope: { perSecond: 1 / 86_400 } }, 'use perHour or perDay'],
  [{ perScope: { perDay: 0.5 } }, 'perDay takes a number from 1'],
  [{ perSecond: 1 / 86_400 }, 'Put a slower rate into perScope'],
  [{ perDay: 863 }, 'Put a slower rate into perScope'],
  [{ name: 'provider', perHour: 35 }, 'perHour takes a number from 36'],
  [{ perSecond: 1, perDay: 1 }, 'one rate'],
  [{ perScope: { perWeek: 1 } }, 'perWeek'],
  [{ perScope: { concurrency: 0 } }, 'perScope.concurrency'],
])('define refuses the limit %j', ([limit, message]) => {
  expect(() => mailerOf(open(), { limit })).toThrow(message)
})

test.for<[object, unknown, unknown, string]>([
  [{ limit: undefined }, 'acme', {}, 'scope and limit.perScope'],
  [{ scope: undefined }, 'acme', {}, 'scope and limit.perScope'],
  [{}, undefined, {}, 'needs a tenant'],
  [{}, 'acme', undefined, 'or null'],
  [{}, 'acme', { perMinute: '60' }, 'perMinute'],
])('setLimit of a kind with %j refuses %j and %j', async ([options, tenant, limit, message]) => {
  const mails = mailerOf(open(), { scope: () => 'acme', limit: { perScope: 1 }, ...options })
  await expect(mails.setLimit(tenant as never, limit as never)).rejects.toThrow(message)
})
