import type { CanActivate } from '@nestjs/common'
import type { Request } from 'express'

export type SignedInRequest = Request & { user: { id: string } }

/** Stands for your authentication. */
export const signIn: CanActivate = {
  canActivate(context) {
    context.switchToHttp().getRequest<SignedInRequest>().user = { id: 'ada' }
    return true
  },
}
