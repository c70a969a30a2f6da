/**
 * Route store contract: the names under which routes keep their operations, the same for every process.
 *
 * @module
 */

export interface RouteStore {
  /** The name that was added for this identity, and all names that are older than identities. Newest first. */
  names(identity: string): Promise<readonly string[]>
  /** Stores the name, unless the identity has one. Of concurrent callers one wins; `names` shows which. */
  add(identity: string, name: string): Promise<void>
}
