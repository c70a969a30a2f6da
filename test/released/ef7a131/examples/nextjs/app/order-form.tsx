// #region form
'use client'
import { unstable_rethrow } from 'next/navigation'
import { useActionState, useEffect, useState } from 'react'
import { placeOrder } from './actions'

export function OrderForm() {
  const [cents, setCents] = useState('')
  const [key, setKey] = useState('')
  useEffect(() => setKey(crypto.randomUUID()), []) // in the browser, each time the form is shown
  const [message, submit, isPending] = useActionState(async (_: string, form: FormData) => {
    try {
      const answer = await placeOrder(form)
      if (answer.isKeyUsed) setKey(crypto.randomUUID())
      return answer.message
    } catch (error) {
      unstable_rethrow(error) // the redirect
      return 'We got no answer. Please send the form again.'
    }
  }, '')
  return (
    <form action={submit}>
      <input type="hidden" name="key" value={key} />
      <input name="cents" aria-label="Cents" value={cents} onChange={(event) => setCents(event.target.value)} />
      <button type="submit" disabled={isPending || key === ''}>
        Order
      </button>
      <p role="status">{message}</p>
    </form>
  )
}
// #endregion
