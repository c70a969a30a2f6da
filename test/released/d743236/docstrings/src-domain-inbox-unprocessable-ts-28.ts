
import { type ReceivedMessage, unprocessable } from 'effectively-once'
declare const message: ReceivedMessage
declare function isOrder(body: unknown): boolean
if (!isOrder(message.body)) throw unprocessable('not an order')

export {}
