import { expect, test } from 'vitest'
import { isRealAccount, openDatabase } from '../../../support/azure/cosmos/account.ts'
import { openNamespace } from '../../../support/azure/namespace.ts'
import { runExample } from '../../../support/example.ts'
import { versionsOf } from '../../../support/frozen/programs.ts'
import { isCommit, isRead } from '../../../support/scenes/cosmos.ts'

test.for(versionsOf('examples/azure/cosmos-orders.ts'))(
  '%s creates an order, compares the hash after each 409, and dead-letters other content',
  async (file, { onTestFinished }) => {
    const [database, namespace] = [await openDatabase(), await openNamespace()]
    await namespace.admin.createQueue('orders')
    onTestFinished(async () => {
      await namespace.admin.deleteQueue('orders')
      await Promise.all([database.close(), namespace.close()])
    })
    const env = {
      SERVICE_BUS: namespace.connectionString,
      COSMOS: database.connectionString,
      DATABASE: database.orders.database.id,
    }
    expect(await runExample(file, env)).toBe('1200 applied\n1200 duplicate\n9900 mismatch')
    expect(await database.documents('order-7')).toMatchObject([{ id: 'order-7', orderId: 'order-7', cents: 1200 }])
    expect(await namespace.admin.getQueueRuntimeProperties('orders')).toMatchObject({
      activeMessageCount: 0,
      deadLetterMessageCount: 1,
    })
    if (isRealAccount) return
    const steps = database.standIn.log
      .filter((request) => isCommit(request) || (isRead(request) && request.id === 'order-7'))
      .map(({ kind, reply }) =>
        kind === 'read' ? 'read' : (reply.body as { statusCode: number }[]).map((one) => one.statusCode).join(),
      )
    expect(steps).toEqual(['201', '409', 'read', '409', 'read'])
  },
)
