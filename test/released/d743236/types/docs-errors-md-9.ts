import { isOnceError } from 'effectively-once'

export function statusOf(error: unknown): number {
  return isOnceError(error) ? (error.status ?? 500) : 500
}

export {}
