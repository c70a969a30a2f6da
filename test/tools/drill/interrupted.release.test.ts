/** An interrupted drill leaves no process and no file. */
import { spawn } from 'node:child_process'
import { once } from 'node:events'
import { chmod, mkdtemp, readdir, rm } from 'node:fs/promises'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { afterAll, expect, test } from 'vitest'
import { command } from '../../support/built.ts'
import { eventually } from '../../support/eventually.ts'
import { bareHandler } from '../../support/processes/bare-handler.ts'
import { programOf } from '../../support/processes/program.ts'

const reports = await mkdtemp(join(tmpdir(), 'reports-'))
afterAll(() => rm(reports, { recursive: true, force: true }))

test('R48: Ctrl+C ends a drill with a message and code 130, even with a private PostgreSQL, and leaves no file', async () => {
  const folder = await mkdtemp(join(tmpdir(), 'interrupted-'))
  // A server that root starts runs as another user.
  await chmod(folder, 0o755)
  try {
    const drill = spawn(
      process.execPath,
      [command(), 'drill', 'test/tools/drill/handlers/interrupted.ts', '--reports', reports],
      // A process group of its own, because a terminal signals the whole group.
      { detached: true, env: { ...process.env, DATABASE_URL: '', TMPDIR: folder }, stdio: ['ignore', 'pipe', 'pipe'] },
    )
    let printed = ''
    drill.stderr.on('data', (text: Buffer) => {
      printed += text.toString()
    })
    const exit = once(drill, 'exit')
    await once(drill.stdout, 'data')
    process.kill(-(drill.pid ?? 0), 'SIGINT')
    expect(await exit).toEqual([130, null])
    expect(printed).toContain('Interrupted')
    await eventually('the files of the drill are removed', async () => {
      return (await readdir(folder)).every((name) => !name.startsWith('effectively-once'))
    })
  } finally {
    await rm(folder, { recursive: true, force: true })
  }
}, 60_000)

test('R48: Ctrl+C ends a handler in an endless loop, and its child processes', async () => {
  const drill = spawn(
    process.execPath,
    [command(), 'drill', 'test/tools/drill/handlers/busy.ts', '--reports', reports],
    {
      detached: true,
      env: { ...process.env, DATABASE_URL: '' },
      stdio: ['ignore', 'pipe', 'ignore'],
    },
  )
  const [line] = (await once(drill.stdout, 'data')) as [Buffer]
  const pids = line.toString().split(',').map(Number)
  expect(pids.map(isThere)).toEqual([true, true])
  process.kill(-(drill.pid ?? 0), 'SIGINT')
  await eventually('both have ended', () => !pids.some(isThere))
}, 60_000)

test('R48: the child processes of a handler end when its run is over', async () => {
  const { handler, remove } = await bareHandler(`import { spawn } from 'node:child_process'
    console.log(spawn('sleep', ['600'], { stdio: 'ignore' }).pid)
    export default {}`)
  try {
    await eventually('it has started something', () => handler.output.endsWith('\n'))
    const pid = Number(handler.output)
    // A kill alone does not end the children.
    await handler.kill()
    expect(isThere(pid)).toBe(true)
    await handler.close()
    await eventually('it has ended', () => !isThere(pid))
  } finally {
    await remove()
  }
}, 60_000)

test('R48: a process of the handler that stands still ends when its drill is killed', async () => {
  const drill = spawn(process.execPath, [await programOf('stopped-handler.ts')], {
    stdio: ['ignore', 'pipe', 'inherit'],
  })
  const [line] = (await once(drill.stdout, 'data')) as [Buffer]
  const pid = Number(line.toString())
  expect(isThere(pid)).toBe(true)
  drill.kill('SIGKILL')
  await eventually('the handler has ended', () => !isThere(pid))
}, 60_000)

test('R48: a drill that is killed leaves no file', async () => {
  const folder = await mkdtemp(join(tmpdir(), 'killed-'))
  await chmod(folder, 0o755)
  const files = async () => (await readdir(folder)).filter((name) => name.startsWith('effectively-once-drill-'))
  try {
    const drill = spawn(
      process.execPath,
      [command(), 'drill', 'test/tools/drill/handlers/interrupted.ts', '--reports', reports],
      {
        env: { ...process.env, DATABASE_URL: '', TMPDIR: folder },
        stdio: ['ignore', 'pipe', 'ignore'],
      },
    )
    await once(drill.stdout, 'data')
    const before = await files()
    drill.kill('SIGKILL')
    expect(before).not.toEqual([])
    await eventually('the files of the drill are removed', async () =>
      (await readdir(folder)).every((name) => !name.startsWith('effectively-once')),
    )
  } finally {
    await rm(folder, { recursive: true, force: true })
  }
}, 60_000)

function isThere(pid: number): boolean {
  try {
    return process.kill(pid, 0)
  } catch {
    return false
  }
}
