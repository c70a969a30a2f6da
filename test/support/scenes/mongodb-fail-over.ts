/** A primary of three nodes that has writes which the others lack, and then dies. */
import { type ErrorCode, isOnceError } from '../../../src/shared/errors.ts'
import { pause } from '../../../src/shared/waiting.ts'
import type { MongoDeployment, MongoNode } from '../services/mongodb.ts'

const TRIES_MAX = 100
const AGAIN_MS = 200

/** Stops replication. The returned function kills the primary, and lets the others elect a new one. */
export async function isolate(deployment: MongoDeployment): Promise<() => Promise<void>> {
  const primary = await deployment.primary()
  const others = deployment.nodes.filter((node) => node !== primary)
  const replicate = (node: MongoNode, mode: string) => node.admin({ configureFailPoint: 'stopReplProducer', mode })
  for (const node of others) {
    const { count } = await replicate(node, 'alwaysOn')
    await node.admin({ waitForFailPoint: 'stopReplProducer', timesEntered: count + 1, maxTimeMS: 60_000 })
  }
  return async () => {
    await primary.kill()
    for (const node of others) await replicate(node, 'off')
    await deployment.primary()
  }
}

/** Repeats the call as a client does after a 503, or after an error with the code `also`. */
export async function retried<T>(call: () => Promise<T>, also?: ErrorCode): Promise<T> {
  for (let tries = 1; ; tries += 1) {
    try {
      return await call()
    } catch (error) {
      const mayRepeat = isOnceError(error) && (error.code === 'STORE_UNAVAILABLE' || error.code === also)
      if (!mayRepeat || tries === TRIES_MAX) throw error
      await pause(AGAIN_MS)
    }
  }
}
