
import { type BrokerHarness, brokerConformance } from 'effectively-once/testing'
import { test } from 'vitest'
declare const harness: BrokerHarness
for (const each of brokerConformance) {
  const lack = each.needs === undefined ? undefined : harness.lacks(each.needs)
  test.skipIf(lack !== undefined)(each.name, () => each.run(harness))
}


export {}
