import { assertPassed, drill } from 'effectively-once/testing'
assertPassed(await drill('./orders.drill.ts'))

export {}
