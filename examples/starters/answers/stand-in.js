/** A stand-in for a provider: a local server that streams a fixed text in OpenAI's format. It is no model. */
import { once } from 'node:events'
import { createServer } from 'node:http'
import { json } from 'node:stream/consumers'
import { setTimeout as sleep } from 'node:timers/promises'

export const textOf = (name) =>
  `This is the ${name} stand-in, and not a language model. It gives every question the same ` +
  'answer, one word at a time. A job reads these words and passes them on to your page. Reload ' +
  'the page, and the answer goes on where it is. Press Stop, and you get your credit back. If a ' +
  'stream breaks, its words are taken back, so you never read one of them twice.'

/**
 * A prompt with the word `breaksAt` gets half an answer. `text`, `refusal`, `finish` and `status`
 * imitate the other ways in which a provider fails.
 */
export async function standIn(name, options = {}) {
  const { wordMs = 0, breaksAt, text = textOf(name), refusal, finish = 'stop', status } = options
  const words = text.split(/(?<= )/)

  async function answer(request, response) {
    const { messages } = await json(request)
    if (status !== undefined) return response.writeHead(status).end()
    const breaks = breaksAt !== undefined && messages[0].content.toLowerCase().includes(breaksAt)
    const send = (choice) =>
      response.write(
        `data: ${JSON.stringify({ id: name, choices: [{ index: 0, ...choice }] })}\n\n`,
      )
    response.writeHead(200, { 'content-type': 'text/event-stream' })
    for (const [at, content] of words.entries()) {
      if (response.destroyed || (breaks && at > words.length / 2)) return response.destroy()
      send({ delta: { role: 'assistant', content } })
      if (wordMs > 0) await sleep(wordMs)
    }
    send({ delta: { refusal }, finish_reason: finish })
    response.end('data: [DONE]\n\n')
  }

  const server = createServer((request, response) => {
    answer(request, response).catch(() => response.destroy())
  })
  await once(server.listen(0, '127.0.0.1'), 'listening')
  return { url: `http://127.0.0.1:${server.address().port}`, stop: () => server.close() }
}
