/** One drill from end to end: it finds the mistake of a plain handler, and nothing else. */
import { expect, inject, test } from 'vitest'
import { DRILL_MS, drillHandler, failed, ofFault } from './verdicts.ts'

test(
  'R48: check then insert is a DUPLICATE if a second delivery arrives between the two, and nowhere else',
  async () => {
    const result = await drillHandler('check-then-insert', {
      databaseUrl: inject('postgresUrl'),
      throwAway: 'postgres',
    })
    // The drill holds nothing back in that window, so the three may or may not overlap.
    expect(failed(result).filter((window) => !window.startsWith('delivered three times at once'))).toEqual([
      'delivered twice before sql:2:insert into orders: DUPLICATE',
      'paused beyond the lease before sql:2:insert into orders: DUPLICATE',
    ])
    expect(ofFault(result, 'kill')).toEqual([
      'kill before sql:1:select from orders: one effect',
      'kill after sql:1:select from orders: one effect',
      'kill before sql:2:insert into orders: one effect',
      'kill after sql:2:insert into orders: one effect',
    ])
    // Kills that leave the same state are run once.
    expect(result.windows.filter(({ equalTo }) => equalTo !== undefined).map(({ name }) => name)).toEqual([
      'kill after sql:1:select from orders',
      'kill before sql:2:insert into orders',
    ])
  },
  DRILL_MS,
)
