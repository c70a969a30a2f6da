/**
 * Money: the server's answer about each order, for the top of a page and for rows.
 *
 * @module
 */

import type { MoneyCall, OrderMoney } from '../../src/admin/order-money.ts'
import { linkToStory } from '../data/place.ts'
import { counted, visible } from '../parts/format.ts'
import { Name, Notice, type Tone } from '../parts/layout.tsx'
import { Time } from '../parts/time.tsx'

const ORDERS_MAX = 3
const CALLS_MAX = 10
const RESULTS: Readonly<Record<MoneyCall['result'], string>> = {
  applied: 'took effect',
  open: 'not paid yet',
  'in-doubt': 'in doubt',
  none: 'no effect',
}
const CAUSES = { unpaid: 'never paid', failed: 'failed afterwards' }

export function Money({ money }: { readonly money: readonly OrderMoney[] }) {
  const orders = money.toSorted((one, other) => Number(other.isRepeated) - Number(one.isRepeated))
  const shown = orders.filter(({ isRepeated }, at) => isRepeated || at < ORDERS_MAX)
  return (
    <>
      {shown.map((order) => (
        <section key={`${order.reference} ${order.operations[0]}`} aria-label="Money">
          <Notice tone={toneOf(order)}>
            <strong>
              {visible(orders.length > 1 && order.tenant ? `${order.tenant}: ${order.summary}` : order.summary)}
            </strong>
            {order.calls.slice(-CALLS_MAX).map((call) => (
              <Call {...call} />
            ))}
            {order.calls.length > CALLS_MAX && <p>And {counted(order.calls.length - CALLS_MAX, 'earlier call')}.</p>}
          </Notice>
        </section>
      ))}
      {orders.length > shown.length && <p class="muted">And {counted(orders.length - shown.length, 'more order')}.</p>}
    </>
  )
}

function toneOf({ isRepeated, calls }: OrderMoney): Tone {
  if (isRepeated) return 'bad'
  return calls.some(({ result, extra, cause }) => result === 'in-doubt' || extra === 'listed' || cause === 'failed')
    ? 'warn'
    : 'plain'
}

function Call({ operation, effect, atMs, amount, currency, providerId, result, cause }: MoneyCall) {
  return (
    <p>
      <a href={linkToStory({ id: operation })}>{visible(effect)}</a> {amount && `${amount}\u00a0${currency} · `}
      {cause === undefined ? RESULTS[result] : CAUSES[cause]} · <Time atMs={atMs} />{' '}
      {providerId && <Name text={providerId} />}
    </p>
  )
}
