/**
 * Upkeep: the code of `once.admin`, as one module that is loaded at its first use.
 *
 * @module
 */

export { asAct } from './domain/admin/act-event.ts'
export { erase } from './domain/admin/erasure/erase.ts'
export { standstillsAndFindings } from './domain/admin/inspection/findings.ts'
export { listHorizons } from './domain/admin/inspection/horizons.ts'
export { history, unaccounted, unfinished } from './domain/admin/inspection/operations.ts'
export { show } from './domain/admin/inspection/show.ts'
export { purge } from './domain/admin/purge/purge.ts'
export { cancel } from './domain/admin/repair/cancel.ts'
export { finish } from './domain/admin/repair/hand-over.ts'
export { adopt, resetCopy } from './domain/admin/repair/move.ts'
export { discardMessages, quarantined, redriveMessages } from './domain/admin/repair/quarantine.ts'
export { accountFor, redrive, resolve } from './domain/admin/repair/resolve.ts'
export { retire } from './domain/admin/repair/retire.ts'
export { undo } from './domain/admin/repair/undo.ts'
export { withReadableErrors } from './domain/encrypted/error-text.ts'
export { processes } from './domain/process/read.ts'
