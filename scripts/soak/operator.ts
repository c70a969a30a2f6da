/** Operator: redrives the job that kills its process a few times after it was parked, and records the answers. */
import { pause } from '../../src/shared/waiting.ts'
import type { Acted, History } from './history.ts'
import { DEADLY, SCOPE } from './names.ts'
import type { StoreServer } from './stores/server.ts'

const LOOK_MS = 1_000

/** Resolves when enough acts were confirmed, or the soak is over. */
export async function operate(
  server: StoreServer,
  history: History,
  { acts, stopped }: { readonly acts: number; readonly stopped: () => boolean },
): Promise<void> {
  const operation = { scope: SCOPE, key: DEADLY.key }
  for (let done = 0, number = 1; done < acts && !stopped(); await pause(LOOK_MS)) {
    // The database may be away.
    if ((await server.deadly().catch(() => undefined))?.state !== 'parked') continue
    const reason = `the cause is mended, attempt ${number}`
    number += 1
    const result = await server.once.admin.redrive(operation, { actor: 'soak', reason }).then(
      (answer): Acted['result'] => (answer === 'redriven' ? 'done' : 'refused'),
      (): Acted['result'] => 'open',
    )
    history.add({ kind: 'acted', at: performance.now(), reason, result })
    if (result === 'done') done += 1
  }
}
