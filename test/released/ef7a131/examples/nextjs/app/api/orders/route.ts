import { idempotency } from 'effectively-once/fetch'
import { redirect } from 'next/navigation'
import type { NextRequest } from 'next/server'
import { customerOf, insertOrder, once } from '@/lib/shop'
import { workAfterResponse } from '@/lib/work'

export const maxDuration = 60

// #region route
const scope = (request: NextRequest) => customerOf(request.cookies)

export const POST = idempotency(once, { scope, operation: 'POST /api/orders' }, async (request, { tx }) => {
  const { cents } = await request.json()
  const id = await insertOrder(tx, scope(request), cents)
  workAfterResponse() // only for jobs on Vercel
  if (request.nextUrl.searchParams.has('thanks')) redirect(`/thanks?order=${id}`)
  return Response.json({ id }, { status: 201 })
})
// #endregion
