/** Holds a stopped handler process, and prints its id. */
import { bareHandler } from './bare-handler.ts'

const { handler } = await bareHandler('export default {}')
handler.signal('SIGSTOP')
console.log(handler.pid)
