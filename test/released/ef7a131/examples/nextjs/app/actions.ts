// #region action
'use server'
import { isOnceError } from 'effectively-once'
import { cookies } from 'next/headers'
import { redirect } from 'next/navigation'
import { customerOf, insertOrder, once } from '@/lib/shop'
import { workAfterResponse } from '@/lib/work'

export async function placeOrder(form: FormData): Promise<{ message: string; isKeyUsed?: true }> {
  const [key, cents] = [form.get('key') as string, Number(form.get('cents'))]
  if (!Number.isInteger(cents) || cents <= 0) return { message: 'Enter an amount.' }
  const customer = customerOf(await cookies())
  const operation = { scope: [customer, 'order'], key, payload: { cents } }
  let id: number
  try {
    const outcome = await once.transaction(operation, ({ tx }) => insertOrder(tx, customer, cents), {
      whenInProgress: 'wait',
    })
    id = outcome.value
  } catch (error) {
    if (isOnceError(error, 'IDEMPOTENCY_KEY_REUSED'))
      return { message: 'Your earlier order has arrived, with another amount.', isKeyUsed: true }
    throw error
  }
  workAfterResponse()
  redirect(`/thanks?order=${id}`) // after the transaction, never inside
}
// #endregion
