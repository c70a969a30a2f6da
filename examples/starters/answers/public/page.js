import { createOperation, indexedDbStorage, pendingOperations } from 'effectively-once/client'

const element = (id) => document.getElementById(id)
const REFUSALS = {
  NO_CREDITS: 'You have no credits left.',
  CANCELLED: 'Stopped. You have your credit back.',
  NO_ANSWER: 'No provider could answer. You have your credit back.',
}

// #region follow
function onOutput(values) {
  const texts = values.flatMap(({ text }) => text ?? [])
  const { model, tokensMax } = values.findLast(({ model }) => model) ?? {}
  if (model) show(`The ${model} provider answers…`, texts.join(''), texts.length / tokensMax)
}
const options = { storage: indexedDbStorage(), owner: 'customer-1', onOutput }

element('form').onsubmit = (event) => {
  event.preventDefault()
  const { value: prompt } = element('prompt')
  void follow(createOperation({ ...options, url: '/answers', body: { prompt }, label: prompt }))
}
// After a reload, the same request is sent again, and gets the same job.
const { operations } = await pendingOperations(options)
for (const send of operations) await follow(send)
// #endregion
setBusy(false)
await showCredits()

async function follow(send) {
  element('prompt').value = send.label
  element('stop').onclick = () => stop(send.key)
  setBusy(true)
  show('Waiting…')
  try {
    await showResult(await send())
  } finally {
    setBusy(false)
  }
}

// A stop can arrive before its question, or while the job is locked.
async function stop(key) {
  const { onclick } = element('stop')
  while (!element('stop').disabled && element('stop').onclick === onclick) {
    const response = await fetch(`/answers/${key}/stop`, { method: 'POST' }).catch(() => {})
    if (response?.ok) return
    await new Promise((resolve) => setTimeout(resolve, 250))
  }
}

async function showResult({ state, reason, response }) {
  if (reason === 'held' || reason === 'gone') return show('Another tab has this answer.')
  if (response === undefined) return show('No answer yet. Reload the page to look again.')
  const body = await response.json()
  if (state === 'completed') show('Done, for one credit.', body, 1)
  else show(REFUSALS[body.code] ?? 'The question was refused, and costs nothing.')
}

function show(status, text = '', progress = 0) {
  element('answer').textContent = text
  element('progress').value = progress
  if (element('status').textContent === status) return
  element('status').textContent = status
  void showCredits()
}

function setBusy(isBusy) {
  element('ask').disabled = isBusy
  element('stop').disabled = !isBusy
}

async function showCredits() {
  element('credits').textContent = (await (await fetch('/account')).json()).credits
}
