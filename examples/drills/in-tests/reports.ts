// A test writes reports only if it calls writeDrillReports. Its second argument is another folder than drill-reports.
import { assertPassed, drill, writeDrillReports } from 'effectively-once/testing'

const result = await drill('./orders.drill.ts')
writeDrillReports(result)
assertPassed(result)
