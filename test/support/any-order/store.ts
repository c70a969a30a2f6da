/** The memory store as one process sees it: every call crosses the network. New methods of the store need no change here. */
import type { Store } from '../../../src/contracts/store/store.ts'
import type { CommitEnd, GuardedTransaction } from '../../../src/contracts/store/transaction/guarded-transaction.ts'
import { OnceError } from '../../../src/shared/errors.ts'
import { withOverrides } from '../../../src/shared/with-overrides.ts'
import type { MemoryStore, MemoryTx } from '../../../tools/memory/store/index.ts'
import type { Fault, Life } from './network.ts'

type Transaction = GuardedTransaction<MemoryTx, unknown, unknown>
type Method = (...given: unknown[]) => Promise<unknown>

const PARTS = ['operations', 'outbox', 'inbox', 'jobs', 'progress'] as const
const ALWAYS: readonly Fault[] = ['slowCall', 'slowAnswer', 'crash']
const FAULTS: readonly Fault[] = [...ALWAYS, 'refused', 'lostAnswer', 'lateCall']

const handles = new WeakSet<object>()
const unavailable = () => new OnceError('STORE_UNAVAILABLE', 'The connection to the database was lost')

export function remoteStore(store: MemoryStore, life: Life): Store<MemoryTx> {
  const parts = PARTS.map((part) => [part, remotePart(part, store[part], life)])
  return { ...store, ...Object.fromEntries(parts) }
}

function remotePart(part: string, real: object, life: Life): object {
  return new Proxy(real, {
    get(_, name) {
      const member: unknown = Reflect.get(real, name)
      if (typeof member !== 'function' || name === 'failureOf') return member
      // Only events need it, and without it they would have no exact count of takeovers.
      if (name === 'history') return member.bind(real)
      // A store reads it once, and keeps it.
      if (name === 'databaseName') return member.bind(real)
      const method = `${part}.${String(name)}`
      return (...given: unknown[]) => {
        const act = () => (member as Method).apply(real, given)
        // The statements of a memory transaction take no time.
        if (given.some((value) => handles.has(value as object))) return act()
        if (name !== 'openGuarded') return call(life, method, FAULTS, act, given)
        const opening = call(life, method, [...ALWAYS, 'refused'], act)
        return opening.then((opened) => remoteTransaction(part, opened as Transaction, life))
      }
    },
  })
}

function remoteTransaction(part: string, real: Transaction, life: Life): Transaction {
  const { clock } = life.network
  let asking: Promise<unknown> | undefined
  let isLost = false
  const cut = () => {
    life.connections.delete(cut)
    clock.after(life.network.noticedMs, () => real.abort(unavailable()))
  }
  const lose = () => {
    isLost = true
    cut()
    throw unavailable()
  }
  handles.add(real.tx)
  life.connections.add(cut)
  const members: Partial<Transaction> = {
    ask() {
      asking ??= call(life, `${part}.ask`, [...ALWAYS, 'refused', 'lostAnswer'], () => real.ask()).catch(lose)
      return asking
    },
    async commit(record, rows) {
      if (isLost) throw unavailable()
      const commit = () => real.commit(record, rows)
      // A COMMIT that is on its way arrives even if its process dies.
      const sent = () => life.connections.delete(cut)
      return await call(life, `${part}.commit`, FAULTS, commit, [], sent).catch((): CommitEnd => {
        if (life.connections.has(cut)) cut()
        return 'unresolved'
      })
    },
    async rollback() {
      if (isLost) return 'lost'
      const rollback = () => {
        life.connections.delete(cut)
        return real.rollback()
      }
      return await call(life, `${part}.rollback`, [...ALWAYS, 'refused'], rollback)
        .catch(lose)
        .catch(() => 'lost' as const)
    },
  }
  return withOverrides(real, members)
}

/** @param onSent - Called at once if the call will take effect. */
function call<T>(
  life: Life,
  method: string,
  possible: readonly Fault[],
  act: () => Promise<T>,
  given: readonly unknown[] = [],
  onSent?: () => void,
): Promise<T> {
  const { network } = life
  return new Promise((resolve, reject) => {
    if (life.isDead) return
    const fate = network.fate(life, method, possible)
    const fault = network.outageLeftMs('store') > 0 ? 'refused' : fate.fault
    const answer = (settle: () => void) => network.clock.after(fate.backMs + 1, () => life.isDead || settle())
    const fail = (error: Error = unavailable()) => answer(() => reject(error))
    if (fault === 'refused' || fault === 'lateCall') fail()
    if (fault === 'refused') return network.note(`${fate.call} refused`)
    onSent?.()
    if (fault === 'lateCall') network.expectWork(fate.thereMs + 1)
    network.clock.after(fate.thereMs, () => {
      act().then((value) => {
        const [asked, answered] = [given.map((one) => rowsOf(one)).join(''), rowsOf(value)]
        // Most calls are polls that find nothing.
        if (asked + answered !== '' || fault !== undefined)
          network.note(`${fate.call}${asked} ->${answered} ${fault ?? ''}`)
        if (fault === 'lostAnswer') fail()
        else if (fault !== 'lateCall') answer(() => resolve(value))
      }, fail)
    })
  })
}

/** For the trace: the rows and verdicts in arguments or answers. Random ids are left out. */
function rowsOf(value: unknown, isListed = false): string {
  if (typeof value === 'string') return /^(?!done|charge)[a-z-]+$/i.test(value) ? ` ${value}` : ''
  if (typeof value === 'number') return isListed ? ` ${value}` : ''
  if (Array.isArray(value)) return value.map((one) => rowsOf(one, true)).join('')
  if (typeof value !== 'object' || value === null) return ''
  const { seq, messageId, kind, mark, rows, keys, claimed } = value as Record<string, unknown>
  if (typeof messageId === 'string') return ` m${Number(messageId.slice(-12))}`
  return [seq, kind, mark, rows, keys, claimed].map((one) => rowsOf(one, true)).join('')
}
