import { createOperation, indexedDbStorage, pendingOperations } from 'effectively-once/client'

const element = (id) => document.getElementById(id)
const OWNER = 'customer-1'
const REFUSALS = {
  NO_CREDITS: 'You have no credits left.',
  CANCELLED: 'Stopped. You have your credit back.',
  NO_ANSWER: 'No provider could answer. You have your credit back.',
}
let asked

// #region follow
function onOutput(values) {
  const texts = values.flatMap(({ text }) => text ?? [])
  const { model, tokensMax } = values.findLast(({ model }) => model) ?? {}
  if (model) show(`The ${model} provider answers…`, texts.join(''), texts.length / tokensMax)
}
// The client forgets a request after its answer, so the tab keeps that answer for a reload.
async function onAnswer({ state, response }) {
  const body = await response.json().catch(() => ({}))
  sessionStorage.setItem(OWNER, JSON.stringify({ prompt: asked, state, body }))
}
const options = { storage: indexedDbStorage(), owner: OWNER, onOutput, onAnswer }

element('form').onsubmit = (event) => {
  event.preventDefault()
  const { value: prompt } = element('prompt')
  void follow(createOperation({ ...options, url: '/answers', body: { prompt }, label: prompt }))
}
// After a reload, the same request is sent again, and gets the same job.
const { operations } = await pendingOperations(options)
for (const send of operations) await follow(send)
// #endregion
if (operations.length === 0) showAnswer()
setBusy(false)
await showCredits()

async function follow(send) {
  asked = send.label
  element('prompt').value = asked
  sessionStorage.removeItem(OWNER)
  element('stop').onclick = () => stop(send.key)
  setBusy(true)
  show('Waiting…')
  try {
    showResult(await send())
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

function showResult({ state, reason }) {
  if (reason === 'held' || reason === 'gone') return show('Another tab has this answer.')
  if (state === 'completed' || state === 'refused') return showAnswer()
  show('No answer yet. Reload the page to look again.')
}

function showAnswer() {
  const kept = sessionStorage.getItem(OWNER)
  if (kept === null) return
  const { prompt, state, body } = JSON.parse(kept)
  if (asked === undefined) element('prompt').value = prompt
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
  // A disabled button would lose the focus to the body.
  if (document.activeElement === element(isBusy ? 'ask' : 'stop')) element('prompt').focus()
  element('ask').disabled = isBusy
  element('stop').disabled = !isBusy
}

async function showCredits() {
  element('credits').textContent = (await (await fetch('/account')).json()).credits
}
