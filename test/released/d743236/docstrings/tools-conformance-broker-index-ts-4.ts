
import { type BrokerHarness, brokerConformance } from 'effectively-once/testing'
import { test } from 'vitest'
declare const harness: BrokerHarness
for (const each of brokerConformance) {
  test(each.name, (context) => each.run(harness, (reason) => context.skip(reason)))
}


export {}
