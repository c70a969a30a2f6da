/**
 * DBOS: the workflow engine that leased operations are compared with. Queues and guards are in ../compare.
 *
 * @module
 */

import { randomUUID } from 'node:crypto'
import { DBOS } from '@dbos-inc/dbos-sdk'
import type { RunFlow, StartPeer } from '../peers.ts'
import { versionOf } from '../subject.ts'

/** A durable workflow with one step, under an id of its own. */
export const start: StartPeer = async (databaseUrl) => {
  configure(databaseUrl)
  const step = () => Promise.resolve(1)
  const workflow = DBOS.registerWorkflow(async () => await DBOS.runStep(step, { name: 'step' }), { name: 'one-step' })
  await DBOS.launch()
  return {
    version: versionOf('@dbos-inc/dbos-sdk', 'peers'),
    run: async () => await (await DBOS.startWorkflow(workflow, { workflowID: randomUUID() })()).getResult(),
    stop: () => DBOS.shutdown(),
  }
}

export async function launchFlows(databaseUrl: string): Promise<RunFlow> {
  configure(databaseUrl)
  const stepsOf = new Map<string | undefined, Parameters<RunFlow>[2]>()
  const flow = async (_input: unknown) => {
    let result: unknown
    for (const step of stepsOf.get(DBOS.workflowID) ?? []) result = await DBOS.runStep(step, { name: 'step' })
    return result
  }
  const workflow = DBOS.registerWorkflow(flow, { name: 'steps' })
  await DBOS.launch()
  return async (workflowID, input, steps) => {
    stepsOf.set(workflowID, steps)
    const result = await (await DBOS.startWorkflow(workflow, { workflowID })(input)).getResult()
    stepsOf.delete(workflowID)
    return result
  }
}

function configure(systemDatabaseUrl: string): void {
  DBOS.setConfig({
    name: 'bench',
    systemDatabaseUrl,
    systemDatabasePoolSize: 20,
    logLevel: 'error',
    runAdminServer: false,
  })
}
