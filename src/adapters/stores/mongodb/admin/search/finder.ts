/**
 * The finder on MongoDB. Loaded at its first use.
 *
 * @module
 */

import type { Finder } from '../../../../../contracts/store/finder.ts'
import type { MongoDatabase } from '../../connection/database.ts'
import { messageFinder } from './messages.ts'

export function mongoFinder(database: MongoDatabase): Finder {
  return { ...messageFinder(database) }
}
