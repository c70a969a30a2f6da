import { assertPassed, drill, writeDrillReports } from 'effectively-once/testing'

const result = await drill('./orders.drill.ts')
writeDrillReports(result)
assertPassed(result)

export {}
