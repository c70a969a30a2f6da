/** A process of a drill's handler by itself: no run, no servers. */
import { type HandlerProcess, processEntry, spawnHandler } from '../../../tools/drill/process/handler-process.ts'

/** @param code - Source of the module that it loads. `remove` deletes the compiled file. */
export async function bareHandler(code: string): Promise<{ handler: HandlerProcess; remove: () => Promise<void> }> {
  const entry = await processEntry()
  const handler = await spawnHandler({
    module: `data:text/javascript,${encodeURIComponent(code)}`,
    entry: entry.path,
    folder: entry.folder,
    hosts: [],
    databaseUrl: 'postgres://drill@127.0.0.1/drill_test',
    amqpUrl: undefined,
    env: process.env,
  })
  return { handler, remove: () => entry.remove() }
}
