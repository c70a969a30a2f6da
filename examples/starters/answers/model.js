import OpenAI from 'openai'

/** Enough for the stand-ins. Raise it for a real model, whose reasoning counts too. */
export const TOKENS_MAX = 80

/** The model has responded, but with nothing that is worth a credit. */
export class NoAnswer extends Error {}

/** A model behind OpenAI's API, or behind one that is compatible with it. */
export function modelAt({ baseURL, apiKey, model }) {
  // #region ask
  const openai = new OpenAI({ baseURL, apiKey, maxRetries: 0 })

  async function ask(prompt, signal, onText) {
    const messages = [{ role: 'user', content: prompt }]
    const request = { model, messages, max_completion_tokens: TOKENS_MAX }
    const stream = openai.chat.completions.stream(request, { signal })
    for await (const chunk of stream) {
      const text = chunk.choices[0]?.delta.content
      if (text) await onText(text)
    }
    // The SDK throws for a broken stream, but not for `length`, `content_filter` or a refusal.
    const [{ finish_reason, message }] = (await stream.finalChatCompletion()).choices
    if (finish_reason === 'stop' && !message.refusal && message.content?.trim()) {
      return message.content
    }
    throw new NoAnswer(`no whole answer, with the finish reason ${finish_reason}`)
  }
  // #endregion

  return ask
}
