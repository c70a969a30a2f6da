/**
 * In pool: works through a list with a fixed number of workers.
 *
 * @module
 */

/**
 * Returns the results in the order of `items`. After a failure no further item is started, and the first error is thrown once
 * the running items have ended, so that none of them outlives the call.
 *
 * @param work - `worker` counts from 0, and no two running items have the same one.
 */
export async function inPool<Item, Result>(
  items: readonly Item[],
  workers: number,
  work: (item: Item, worker: number) => Promise<Result>,
): Promise<Result[]> {
  const results: Result[] = []
  const errors: unknown[] = []
  // All workers take from this one iterator.
  const queue = items.entries()
  const drain = async (worker: number): Promise<void> => {
    for (const [index, item] of queue) {
      if (errors.length > 0) return
      results[index] = await work(item, worker)
    }
  }
  await Promise.all(
    Array.from({ length: Math.min(workers, items.length) }, (_, worker) =>
      drain(worker).catch((error: unknown) => errors.push(error)),
    ),
  )
  if (errors.length > 0) throw errors[0]
  return results
}
