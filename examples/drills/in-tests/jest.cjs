// Jest has no `signal`, so after a time-out the drill ends with Jest's process.
const { assertPassed, drill } = require('effectively-once/testing')

test('an order is placed once', async () => {
  assertPassed(await drill('./orders.drill.ts'))
}, 600_000)
