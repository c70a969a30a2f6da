/** Starts and commands the processes of ../processes/guarded-transaction.ts. */
import { type ChildProcess, spawn } from 'node:child_process'
import { createInterface } from 'node:readline'
import type { TransactionAnswer, TransactionCommand } from '../processes/guarded-transaction.ts'
import { programOf } from '../processes/program.ts'

export interface TransactionChild {
  readonly process: ChildProcess
  /** Resolves with all answers to the command: one for each caller and key. */
  ask(command: Omit<TransactionCommand, 'n'>): Promise<readonly TransactionAnswer[]>
  /** Sends a command whose answers come to `onAnswer`. */
  send(command: Omit<TransactionCommand, 'n'>, onAnswer: (answer: TransactionAnswer) => void): void
  /** Resolves when the process has gone, with how it ended and its stderr. */
  readonly gone: Promise<{ readonly code: number | null; readonly signal: string | null; readonly stderr: string }>
  stop(): Promise<void>
}

const SCRIPT = await programOf('guarded-transaction.ts')

/** Resolves when the process has a connection. */
export async function startTransactionChild(
  url: string,
  env: Readonly<Record<string, string>> = {},
): Promise<TransactionChild> {
  const child = spawn(process.execPath, [SCRIPT], {
    env: { ...process.env, DATABASE_URL: url, ...env },
    stdio: ['pipe', 'pipe', 'pipe'],
  })
  let stderr = ''
  child.stderr.on('data', (chunk: Buffer) => {
    stderr = `${stderr}${chunk.toString()}`.slice(-4_000)
  })
  child.stdin.on('error', () => {})
  const gone = new Promise<{ code: number | null; signal: string | null; stderr: string }>((resolve) => {
    child.once('exit', (code, signal) => resolve({ code, signal, stderr }))
  })
  const waiting = new Map<number, (answer: TransactionAnswer) => void>()
  let commands = 0
  await new Promise<void>((resolve, reject) => {
    void gone.then(() => reject(new Error(`the child did not start: ${stderr}`)))
    createInterface({ input: child.stdout }).on('line', (line) => {
      if (line === 'ready') return resolve()
      const answer = JSON.parse(line) as TransactionAnswer
      waiting.get(answer.n)?.(answer)
    })
  })
  const send = (command: Omit<TransactionCommand, 'n'>, onAnswer: (answer: TransactionAnswer) => void): void => {
    commands += 1
    waiting.set(commands, onAnswer)
    child.stdin.write(`${JSON.stringify({ ...command, n: commands })}\n`)
  }
  return {
    process: child,
    gone,
    send,
    ask(command) {
      const expected = command.keys.length * (command.callers ?? 1)
      return new Promise((resolve, reject) => {
        const answers: TransactionAnswer[] = []
        void gone.then(({ code, signal }) => reject(new Error(`the child ended (${code ?? signal}): ${stderr}`)))
        send(command, (answer) => {
          answers.push(answer)
          if (answers.length === expected) resolve(answers)
        })
      })
    },
    async stop() {
      child.stdin.end()
      const timer = setTimeout(() => child.kill('SIGKILL'), 5_000)
      await gone
      clearTimeout(timer)
    },
  }
}
