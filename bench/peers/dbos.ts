/**
 * DBOS: the workflow engine that leased operations are compared with. Queues and guards are in ../compare.
 *
 * @module
 */

import { randomUUID } from 'node:crypto'
import { DBOS } from '@dbos-inc/dbos-sdk'
import type { StartPeer } from '../peers.ts'
import { versionOf } from '../subject.ts'

/** A durable workflow with one step, under an id of its own. */
export const start: StartPeer = async (databaseUrl) => {
  DBOS.setConfig({
    name: 'bench',
    systemDatabaseUrl: databaseUrl,
    systemDatabasePoolSize: 20,
    logLevel: 'error',
    runAdminServer: false,
  })
  const step = () => Promise.resolve(1)
  const workflow = DBOS.registerWorkflow(async () => await DBOS.runStep(step, { name: 'step' }), { name: 'one-step' })
  await DBOS.launch()
  return {
    version: versionOf('@dbos-inc/dbos-sdk', 'peers'),
    run: async () => await (await DBOS.startWorkflow(workflow, { workflowID: randomUUID() })()).getResult(),
    stop: () => DBOS.shutdown(),
  }
}
