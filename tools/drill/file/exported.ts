/**
 * Exported: reads the export of a drill file. It is a module of its own because every process of a drill loads it.
 *
 * @module
 */

import type { DrillFile } from './format.ts'

/** The default export, also of a module that was compiled to CommonJS and has it one level deeper. */
export function exported(module: unknown): DrillFile | undefined {
  const { default: file } = module as { readonly default?: unknown }
  if (typeof file !== 'object' || file === null) return undefined
  return '__esModule' in file && 'default' in file ? exported(file) : (file as DrillFile)
}
