import OpenAI from 'openai'

export const TOKENS_MAX = 80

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
    return await stream.finalContent() // throws unless the model has finished
  }
  // #endregion

  return ask
}
