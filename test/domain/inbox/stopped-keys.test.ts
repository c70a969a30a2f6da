import { describe } from 'vitest'
import { STORES } from '../../support/scenes/inbox.ts'
import { stoppedKeyTests } from './stopped-keys.cases.ts'

describe.each(Object.entries(STORES))('on %s', (_name, harness) => stoppedKeyTests(harness))
