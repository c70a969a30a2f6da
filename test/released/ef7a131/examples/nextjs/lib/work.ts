import { after } from 'next/server'
import { once } from './shop'

// #region work
export const work = () => once.work({ forMs: 50_000 })

export function workAfterResponse() {
  if (process.env.VERCEL) after(work)
}
// #endregion
