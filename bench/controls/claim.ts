/**
 * Claim: the cost of controls for a claim that has none. The baseline is the last `job_claim` without them. Each claim is rolled back.
 *
 * @module
 */

import { readFileSync } from 'node:fs'
import { paired } from '../paired.ts'
import { ratioResult } from '../report.ts'
import { type Measure, newJob } from './shop.ts'

const FORMER = new URL('../../sql/postgres/0041_claim_floor.sql', import.meta.url)

export const claim: Measure = async (open, { say, pairs = 60 }, { cpu }) => {
  const shop = await open()
  await shop.pool.query(
    readFileSync(FORMER, 'utf8').replaceAll(':schema', 'effectively_once').replaceAll('.job_claim(', '.former_claim('),
  )
  const client = await shop.pool.connect()
  const claimOfTen = async (name: string) => {
    await client.query(`prepare ${name} as select r_job from effectively_once.${name}(
      '{mail,finish:mail,mail,finish:mail}', '{1,1,-1,-1}', array_fill(30000::bigint, '{4}'), '{10,10,10,10}', '{t,t,t,t}',
      10, 0, 0, true, '-infinity', 'infinity')`)
    return () => client.query(`begin; execute ${name}; rollback`)
  }
  try {
    const [candidate, baseline] = [await claimOfTen('job_claim'), await claimOfTen('former_claim')]
    const measure = () => paired({ candidate, baseline, callers: 1, sliceMs: 250, pairs, warmUp: 200, cpu })
    const idle = ratioResult('claim-idle', await measure(), {}, say)
    await shop.kind('mail').startMany(Array.from({ length: 2_000 }, () => newJob()))
    return [idle, ratioResult('claim-without-controls', await measure(), { cpuLimit: 1.2 }, say)]
  } finally {
    client.release()
  }
}
