
import { createOperation, memoryStorage } from 'effectively-once/client'
const storage = memoryStorage()
const send = createOperation({ url: '/orders', body: { customer: 'c-1', cents: 4200 }, storage, owner: 'c-1' })
const result = await send()

export {}
