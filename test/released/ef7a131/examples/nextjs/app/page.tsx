import { OrderForm } from './order-form'

/** On Vercel, the time limit of this page's actions. */
export const maxDuration = 60

export default function Page() {
  return <OrderForm />
}
