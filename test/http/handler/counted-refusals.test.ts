import { describe, onTestFinished } from 'vitest'
import { STORES } from '../../support/http/everywhere.ts'
import { countedRefusalCases } from './counted-refusals.cases.ts'

describe.each(Object.entries(STORES))('on %s', (_name, harness) => {
  countedRefusalCases(async () => {
    const opened = await harness.open()
    onTestFinished(() => opened.close())
    return opened.store
  })
})
