/**
 * Settings of leased operations, with their bounds and defaults.
 *
 * @module
 */

import { booleanOption, choiceOption, integerOption, refuseUnknownOptions, signalOption } from '../../shared/options.ts'
import { RETENTION_DEFAULT_MS, RETENTION_MAX_MS } from '../operation/retention.ts'
import type { Encryption } from './encrypted.ts'

/** Options of `once.run` and `once.define`. */
export interface LeaseOptions {
  /**
   * How long a process keeps the operation after its last sign of life, milliseconds. Then another one may take it
   * over. The lease is renewed after a third of this time. Default 30_000; 1_000 to 3_600_000.
   */
  readonly leaseMs?: number | undefined
  /** Time limit of one attempt, milliseconds. Default 3_600_000; 100 to 86_400_000. */
  readonly timeoutMs?: number | undefined
  /** Version of the handler's code. Each operation stores the version that started it. Default 1. */
  readonly version?: number | undefined
  /**
   * Park the operation after this many attempts that ended without a result, for example because the process crashed.
   * Default 10; 1 to 1_000.
   */
  readonly claimsMax?: number | undefined
  /** Park the operation after this many failed attempts. Default 20; 1 to 1_000. */
  readonly failuresMax?: number | undefined
  /**
   * Allow steps to run in parallel. Only their names are then compared with the stored ones, not their order. Default
   * false.
   */
  readonly unordered?: boolean | undefined
  /** How long the outcome is kept and the key stays in use, milliseconds. Default 30 days. */
  readonly retentionMs?: number | undefined
}

export interface RunOptions extends LeaseOptions {
  /**
   * If another process works on the operation: `reject` (default) throws OPERATION_IN_PROGRESS, `wait` waits for the
   * result for up to `waitMs`.
   */
  readonly whenInProgress?: 'reject' | 'wait' | undefined
  /** How long to wait for another process, milliseconds. Default 10_000; 1 to 3_600_000. */
  readonly waitMs?: number | undefined
  /** Aborts the waiting for another process. It does not abort a running handler. */
  readonly signal?: AbortSignal | undefined
}

/** Options that were checked. */
export interface LeaseSettings {
  readonly leaseMs: number
  readonly timeoutMs: number
  readonly version: number
  readonly claimsMax: number
  readonly failuresMax: number
  readonly unordered: boolean
  readonly retentionMs: number
  /** The caller has its answer from the handler itself, so an outcome that cannot be stored now is stored later. */
  readonly saveLater?: boolean
  /** undefined: what it stores is not encrypted. */
  readonly encryption?: Encryption | undefined
}

export interface RunSettings extends LeaseSettings {
  readonly whenInProgress: 'reject' | 'wait'
  readonly waitMs: number
  readonly signal: AbortSignal | undefined
}

export const LEASE_OPTIONS = [
  'leaseMs',
  'timeoutMs',
  'version',
  'claimsMax',
  'failuresMax',
  'unordered',
  'retentionMs',
] as const
export const WAIT_OPTIONS = ['whenInProgress', 'waitMs', 'signal'] as const

export function leaseSettings(options: LeaseOptions): LeaseSettings {
  return {
    leaseMs: integerOption('leaseMs', options.leaseMs, { min: 1_000, max: 3_600_000, default: 30_000 }),
    timeoutMs: integerOption('timeoutMs', options.timeoutMs, { min: 100, max: 86_400_000, default: 3_600_000 }),
    version: integerOption('version', options.version, { min: 1, max: 1_000_000, default: 1 }),
    claimsMax: integerOption('claimsMax', options.claimsMax, { min: 1, max: 1_000, default: 10 }),
    failuresMax: integerOption('failuresMax', options.failuresMax, { min: 1, max: 1_000, default: 20 }),
    unordered: booleanOption('unordered', options.unordered, false),
    retentionMs: integerOption('retentionMs', options.retentionMs, {
      min: 1,
      max: RETENTION_MAX_MS,
      default: RETENTION_DEFAULT_MS,
    }),
  }
}

export function waitSettings(
  options: Pick<RunOptions, 'whenInProgress' | 'waitMs' | 'signal'>,
): Omit<RunSettings, keyof LeaseSettings> {
  return {
    whenInProgress: choiceOption('whenInProgress', options.whenInProgress, ['reject', 'wait'], 'reject'),
    waitMs: integerOption('waitMs', options.waitMs, { min: 1, max: 3_600_000, default: 10_000 }),
    signal: signalOption('signal', options.signal),
  }
}

export function runSettings(options: RunOptions | undefined): RunSettings {
  if (options === undefined) {
    defaults ??= { ...leaseSettings({}), ...waitSettings({}) }
    return defaults
  }
  refuseUnknownOptions('once.run', options, [...LEASE_OPTIONS, ...WAIT_OPTIONS])
  return { ...leaseSettings(options), ...waitSettings(options) }
}

/** Read at their first use, and not by an import. */
let defaults: RunSettings | undefined
