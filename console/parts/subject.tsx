/**
 * Subject: the names and the order of one operation, for its row.
 *
 * @module
 */

import type { WithSubjects } from '../../tools/console/protocol.ts'
import { scopeParts, visible } from './format.ts'
import { Badge } from './layout.tsx'

const ORDERS_MAX = 3

interface Props {
  readonly named: WithSubjects
  readonly id: string
  /** Another cell of the row has the kind. */
  readonly hasKind?: boolean
}

export function SubjectOf({ named: { subjects, money }, id, hasKind = false }: Props) {
  const { kind, scope, key, eventType } = subjects.find((one) => one.id === id) ?? {}
  // The scope of a job often repeats its kind.
  const names = [!hasKind && kind, eventType, ...scopeParts(scope).filter((part) => part !== kind), key].filter(Boolean)
  return (
    <>
      <OrderOf money={money} id={id} />
      {names.length > 0 && <p>{visible(names.join(' · '))}</p>}
    </>
  )
}

export function OrderOf({ money, id }: Pick<WithSubjects, 'money'> & Pick<Props, 'id'>) {
  const own = money.filter(({ operations }) => operations.includes(id))
  return own.slice(0, ORDERS_MAX).map(({ label, isRepeated }) => (
    <p>
      {visible(label)} {isRepeated && <Badge tone="bad">more than once</Badge>}
    </p>
  ))
}
