/**
 * Peers: the packages that only benchmarks use. They are installed in ./peers when a suite first needs them.
 *
 * @module
 */

import { installOnDemand, ON_DEMAND } from '../scripts/on-demand/install.ts'

export interface Peer {
  readonly version: string
  /** One operation under a key of its own. */
  readonly run: () => Promise<unknown>
  stop(): Promise<void>
}

export type StartPeer = (databaseUrl: string) => Promise<Peer>

/** Runs a durable workflow of these steps to its end. */
export type RunFlow = (id: string, input: unknown, steps: readonly (() => Promise<unknown>)[]) => Promise<unknown>

export const installPeers = (): Promise<void> => installOnDemand(ON_DEMAND.peers)

export const dbosPeer: StartPeer = async (databaseUrl) => {
  await installPeers()
  // The compiler does not follow a URL, so the other benchmarks compile without the peers.
  const { start }: { start: StartPeer } = await import(new URL('peers/dbos.ts', import.meta.url).href)
  return await start(databaseUrl)
}

let flows: Promise<RunFlow> | undefined

/** Launches DBOS once for this process. The peers must be installed. */
export function dbosFlows(databaseUrl: string): Promise<RunFlow> {
  return (flows ??= import(new URL('peers/dbos.ts', import.meta.url).href).then(
    ({ launchFlows }: { launchFlows: typeof dbosFlows }) => launchFlows(databaseUrl),
  ))
}
