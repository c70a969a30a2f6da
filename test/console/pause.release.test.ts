import { describe, expect, test } from 'vitest'
import { operatorConsole } from '../../tools/console/index.ts'
import { listening } from '../support/http/console.ts'
import { writeRow } from '../support/process-rows.ts'
import { inMemory } from '../support/scenes/list.ts'
import { button, isInstalled, shows, visits } from './visit.ts'

describe.skipIf(!isInstalled)('the console', { timeout: 300_000 }, () => {
  const visit = visits()

  test('pauses a kind under System, and resumes it under Attention', async () => {
    const { once, store } = await inMemory()
    await writeRow(store, { parts: [{ part: 'worker', name: 'charge', state: 'running', counts: {} }] })
    const user = await visit(
      await listening(operatorConsole(once, { authorize: () => ({ name: 'ann', role: 'operator' }) })),
    )
    await user.go('System')
    await button(user.row('kind charge'), 'Pause…').click()
    await user.dialog.getByLabel('Minutes').fill('600')
    await shows(user.dialog, 'ends by itself in 10 h')
    await user.confirm('Pause')
    await shows(user.dialog, 'Done')
    await user.close()
    await user.go('Attention')
    await shows(user.main, 'Paused work', 'ann: ticket 7', 'ends in')
    await user.isAccessible()
    await button(user.row('kind charge'), 'Resume…').click()
    await user.confirm('Resume')
    await shows(user.dialog, 'Done')
    expect((await once.admin.overview()).pauses).toBeUndefined()
  })
})
