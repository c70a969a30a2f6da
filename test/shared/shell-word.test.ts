import { execFileSync } from 'node:child_process'
import { expect, test } from 'vitest'
import { shellWord } from '../../src/shared/shell-word.ts'

test('a shell reads a quoted word as its text, without control characters', () => {
  const text = `ann's "key" $HOME; *`
  expect(execFileSync('sh', ['-c', `printf %s ${shellWord(`${text}\u001b`)}`], { encoding: 'utf8' })).toBe(`${text}?`)
})
