/**
 * Ask: sends the questions of the protocol to the address of the page.
 *
 * @module
 */

import type { Acts, Failure, Reads, Runs, RunUpdate, Uploads } from '../../tools/console/protocol.ts'

type Questions = Reads & Acts

const HEADERS = { 'content-type': 'application/octet-stream', 'effectively-once-console': '1' }
const NO_SERVER: Failure = { kind: 'unavailable', message: 'The server of the console does not answer.' }

export class Failed extends Error {
  readonly failure: Failure

  constructor(failure: Failure) {
    super(failure.message)
    this.failure = failure
  }
}

export function failureOf(error: unknown): Failure {
  return error instanceof Failed ? error.failure : NO_SERVER
}

export async function ask<Name extends keyof Questions>(
  name: Name,
  given: Questions[Name]['given'],
  signal?: AbortSignal,
): Promise<Questions[Name]['answer']> {
  const response = await post(name, given, signal)
  return answerOf(response.status, await response.text())
}

/** Aborting the signal stops the run. */
export async function run<Name extends keyof Runs>(
  name: Name,
  given: Runs[Name]['given'],
  onProgress: (progress: Runs[Name]['progress']) => void,
  signal: AbortSignal,
): Promise<Runs[Name]['answer']> {
  const response = await post(name, given, signal)
  if (!response.ok || response.body === null) return answerOf(response.status, await response.text())
  const reader = response.body.pipeThrough(new TextDecoderStream()).getReader()
  let rest = ''
  for (let read = await reader.read(); !read.done; read = await reader.read()) {
    const lines = (rest + read.value).split('\n')
    rest = lines.pop() ?? ''
    for (const text of lines.filter(Boolean)) {
      const line = answerOf<RunUpdate<Name>>(200, text)
      if ('answer' in line) return line.answer
      if ('failure' in line) throw new Failed(line.failure)
      onProgress(line.progress)
    }
  }
  throw new Failed(NO_SERVER)
}

/** With XMLHttpRequest, because `fetch` does not report the progress of an upload. */
export async function upload<Name extends keyof Uploads>(
  name: Name,
  given: Uploads[Name]['given'],
  file: Blob,
  signal: AbortSignal,
  onShare?: (share: number) => void,
): Promise<Uploads[Name]['answer']> {
  const request = new XMLHttpRequest()
  request.open('POST', `?ask=${name}`)
  for (const [header, value] of Object.entries(HEADERS)) request.setRequestHeader(header, value)
  request.upload.onprogress = ({ loaded, total }) => onShare?.(loaded / total)
  signal.addEventListener('abort', () => request.abort())
  await new Promise((ended) => {
    request.onloadend = ended
    request.send(new Blob([`${JSON.stringify(given)}\n`, file]))
  })
  return answerOf(request.status, request.responseText)
}

function post(name: string, given: unknown, signal: AbortSignal | undefined): Promise<Response> {
  const body = JSON.stringify(given)
  return fetch(`?ask=${name}`, { method: 'POST', headers: HEADERS, body, redirect: 'manual', signal: signal ?? null })
}

/** A proxy or the application's sign-in may answer in place of the console, and not with its JSON. */
function answerOf<Answer>(status: number, text: string): Answer {
  let parsed: unknown
  try {
    parsed = JSON.parse(text)
  } catch {
    parsed = undefined
  }
  if (status === 200 && parsed !== undefined) return parsed as Answer
  if (typeof parsed === 'object' && parsed !== null && 'kind' in parsed) throw new Failed(parsed as Failure)
  if (status === 413) throw new Failed({ kind: 'invalid', message: 'A proxy refuses a request of this size.' })
  if (status >= 500) throw new Failed(NO_SERVER)
  throw new Failed({
    kind: 'forbidden',
    message: 'The server did not let the request through. Reload to sign in again.',
  })
}
