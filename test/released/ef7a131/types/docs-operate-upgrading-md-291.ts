import type { LiveOnce } from 'effectively-once'

type Checks = Pick<LiveOnce<unknown>, 'check'>

async function isReady(once: Checks): Promise<boolean> {
  return once.check().then(() => true, () => false)
}

const double: Checks = { check: () => Promise.reject(new Error('no database')) }
console.log(await isReady(double))

export {}
