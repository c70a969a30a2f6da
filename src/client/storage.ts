/**
 * A storage for pending operations.
 *
 * @module
 */

export interface OperationStorage {
  /** Name of the storage. Pages and processes that share entries use the same name. */
  readonly name: string
  /**
   * The users of the entries: this page only (`page`), the tabs and workers of an origin (`origin`), or the processes
   * of a machine (`host`). Tabs use Web Locks, if the browser has them, so that only one of them sends an operation.
   */
  readonly sharedBy: 'page' | 'origin' | 'host'
  /** All entries, including those of other programs. */
  entries(): Promise<readonly StoredEntry[]>
  read(id: string): Promise<string | undefined>
  /** Resolves when the entry is stored safely, so that it survives the end of this page or process. */
  write(id: string, text: string): Promise<void>
  remove(id: string): Promise<void>
  /**
   * Reserves the operation `id` for sending, or extends the reservation. Not called if Web Locks are used.
   *
   * @returns undefined if the reservation succeeded; otherwise the existing one.
   */
  takeTurn(id: string, turn: Turn, now: number): Promise<Turn | undefined>
  /** Ends the reservation, if `owner` still has it. */
  endTurn(id: string, owner: string): Promise<void>
}

export interface StoredEntry {
  readonly id: string
  readonly text: string
}

/** A reservation to send one operation. It expires, in case its owner crashes. */
export interface Turn {
  readonly owner: string
  /** Milliseconds since 1970. */
  readonly untilAt: number
}

/** Whether the existing turn blocks `owner`. */
export function inTheWay(found: Turn | undefined, owner: string, now: number): boolean {
  return found !== undefined && found.owner !== owner && found.untilAt > now
}

/** Parses a stored turn. Invalid text gives undefined, and so blocks no sender. */
export function turnOf(text: string | null | undefined): Turn | undefined {
  try {
    const value = JSON.parse(text ?? 'null') as Partial<Turn> | null
    return typeof value?.owner === 'string' && typeof value.untilAt === 'number'
      ? { owner: value.owner, untilAt: value.untilAt }
      : undefined
  } catch {
    return undefined
  }
}
