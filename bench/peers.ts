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

export const installPeers = (): Promise<void> => installOnDemand(ON_DEMAND.peers)

export const dbosPeer: StartPeer = async (databaseUrl) => {
  await installPeers()
  // The compiler does not follow a URL, so the other benchmarks compile without the peers.
  const { start }: { start: StartPeer } = await import(new URL('peers/dbos.ts', import.meta.url).href)
  return await start(databaseUrl)
}
