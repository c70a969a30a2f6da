import { describe } from 'vitest'
import { inboxCases } from '../../../../tools/conformance/store/inbox.cases.ts'
import { inboxWaitingCases } from '../../../../tools/conformance/store/inbox-waiting.cases.ts'
import { progressCases } from '../../../../tools/conformance/store/progress.cases.ts'
import { batchTests } from '../../../domain/listener/batch.cases.ts'
import { mongoHarness } from '../../../support/harnesses/mongodb.ts'
import { sharedMongo, sharedShards } from '../../../support/mongodb.ts'
import { runConformance } from '../../../tools/conformance/run.ts'

for (const [shape, url] of Object.entries({ 'a replica set': sharedMongo, mongos: sharedShards })) {
  describe.skipIf(url === undefined)('inbox and progress', () => {
    runConformance([...inboxCases, ...inboxWaitingCases, ...progressCases], { [shape]: mongoHarness(url) })
  })
}

describe.skipIf(sharedMongo === undefined)('listeners', () => batchTests(mongoHarness(sharedMongo)))
