/**
 * Protocol: the messages between a test and the process that runs its drill.
 *
 * @module
 */

import type { DrillOptions, DrillProgress } from '../drill.ts'
import type { DrillResult } from '../result.ts'

export type Task = { readonly file: string } | { readonly token: string; readonly folder: string }

export type ToDrill =
  | { readonly kind: 'start'; readonly task: Task; readonly options: Omit<DrillOptions, 'signal' | 'onProgress'> }
  | { readonly kind: 'abort' }

export type FromDrill =
  | { readonly kind: 'progress'; readonly progress: DrillProgress }
  /** The text to print if the test ends now. */
  | { readonly kind: 'found'; readonly text: string }
  | { readonly kind: 'result'; readonly result: DrillResult }
  | ({ readonly kind: 'error'; readonly result: DrillResult | undefined } & Pick<Error, 'name' | 'message' | 'cause'>)
