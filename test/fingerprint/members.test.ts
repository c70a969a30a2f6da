/** The members of a payload: their paths, their limits, and their stored form. */
import { expect, test } from 'vitest'
import { canonicalJson } from '../../src/fingerprint/canonical-value.ts'
import { fingerprint } from '../../src/fingerprint/fingerprint.ts'
import { differencesOf, MEMBERS_BYTES_MAX, MEMBERS_MAX, treeOf } from '../../src/fingerprint/members/digest-tree.ts'
import { opened } from '../../src/fingerprint/members/encrypted-digests.ts'
import { checkedPaths } from '../../src/fingerprint/members/ignore-members-option.ts'
import { DIGEST_BYTES_MIN, packed, TREE_BYTES_MAX, unpacked } from '../../src/fingerprint/members/packed-tree.ts'
import { payloadFingerprint } from '../../src/fingerprint/members/payload.ts'
import { RequestMembers } from '../../src/fingerprint/members/request.ts'
import { matchesStored, storedFingerprint } from '../../src/fingerprint/stored.ts'
import { fc } from '../support/seeded-fast-check.ts'

const SECRETS = { current: 'k1', keys: { k1: Buffer.alloc(32, 1) } }

function printOf(payload: unknown, ignoreMembers: readonly string[] = []) {
  const paths = checkedPaths('ignoreMembers', ignoreMembers)
  return payloadFingerprint(fingerprint(payload), canonicalJson(payload), paths, undefined)
}

function differences(first: unknown, second: unknown): readonly string[] | undefined {
  return printOf(second).members?.differenceFrom(storedFingerprint(printOf(first), SECRETS), SECRETS).paths
}

const nested = (depth: number, value: number): unknown => (depth === 0 ? value : { a: nested(depth - 1, value) })
const numbers = (length: number, last: number) => Array.from({ length }, (_, at) => (at === length - 1 ? last : at))

test.each<[string, unknown, unknown, string[]]>([
  ['changed', { a: 1, b: { c: 1, d: 1 } }, { a: 2, b: { c: 1, d: 2 } }, ['a', 'b.d']],
  ['added and removed', { a: 1, gone: { x: 1 } }, { a: 1, added: null }, ['gone', 'added']],
  ['items', { items: [{ n: 1 }, { n: 2 }] }, { items: [{ n: 1 }, { n: 3 }, 4] }, ['items[1].n', 'items[2]']],
  ['a list at the top', [1, 2], [1], ['[1]']],
  ['other types', { a: [], b: {}, c: 1, d: { x: 1 } }, { a: {}, b: [], c: '1', d: 1 }, ['a', 'b', 'c', 'd']],
  ['no members', 'a', 'b', ['(payload)']],
  ['punctuation in values', { a: '",{[\\', b: 1 }, { a: '",{[\\', b: 2 }, ['b']],
  ['names with dots', { 'a.b': 1, größe: 1 }, { 'a.b': 2, größe: 2 }, ['["a.b"]', 'größe']],
  ['names of Object.prototype', JSON.parse('{"__proto__":{"a":1}}'), { toString: 1 }, ['__proto__', 'toString']],
  ['names that are data', { by: { 'ann@example.com': 1, n: 1 } }, { by: { card4242424242: 1, n: 1 } }, ['by.*']],
  ['below the depth limit', nested(10, 1), nested(10, 2), ['a.a.a.a.a.a.a.a']],
  ['at the limit of members', numbers(MEMBERS_MAX, -1), numbers(MEMBERS_MAX, -2), [`[${MEMBERS_MAX - 1}]`]],
  ['above it', { n: 1, rows: numbers(MEMBERS_MAX, -1) }, { n: 2, rows: numbers(MEMBERS_MAX, -2) }, ['n', 'rows']],
])('R04: differences are named by their paths: %s', (_name, first, second, paths) => {
  expect(differences(first, second)).toEqual(paths)
})

test.each([
  ['JSON that is sent as a form', '{"to":"x&Annabel&y"}', '{"to":"x&Bob&y"}'],
  ['a value that is not encoded', 'to=Smith&Sons', 'to=Smith&Daughters'],
  ['a bare value', 'hunter-secret', 'other-secret'],
])('R04: text without `=` in a form is not shown as a name: %s', (_name, first, second) => {
  const headers = { 'content-type': 'application/x-www-form-urlencoded' }
  const content = (body: string) =>
    new RequestMembers({ method: 'POST', target: '/', headers, body: Buffer.from(body) }, []).content()
  expect([...differencesOf(treeOf(content(first), String), content(second), String, [])]).toEqual(['*'])
})

test('T6: a huge payload gets one digest, and a long list of differences is cut', () => {
  const text = 'x'.repeat(MEMBERS_BYTES_MAX)
  expect(differences({ text, n: 1 }, { text, n: 2 })).toEqual(['(payload)'])
  const many = printOf(numbers(1_000, 0)).members?.differenceFrom(storedFingerprint(printOf([]), SECRETS), SECRETS)
  expect(many?.paths).toHaveLength(20)
  expect(many?.text).toMatch(/ and more$/)
})

const cart = (lines: number) => ({
  lines: Array.from({ length: lines }, (_, n) => ({
    sku: `sku-${n}`,
    quantity: n,
    cents: n,
    note: '',
    tags: ['a', 'b'],
  })),
})

test.each([
  ['a few members keep 12 bytes each', cart(2), 12],
  ['a cart of 1 kB', cart(12), DIGEST_BYTES_MIN],
  ['an object with many names', Object.fromEntries(numbers(40, 39).map((n) => [`field${n}`, n])), 8],
])('digests stay within their budget: %s', (_name, payload, digestBytes) => {
  const bytes = packed(treeOf({ parts: {}, json: canonicalJson(payload) }, () => 'ab'.repeat(32)))
  expect(bytes.length).toBeLessThanOrEqual(TREE_BYTES_MAX)
  expect(unpacked(bytes).digestBytes).toBe(digestBytes)
  expect(storedFingerprint(printOf(payload), SECRETS).memberDigests?.length).toBe(bytes.length + 40)
})

test('beyond the budget, each member still has a digest of 5 bytes', () => {
  const tree = treeOf({ parts: {}, json: canonicalJson(numbers(MEMBERS_MAX, 0)) }, () => 'ab'.repeat(32))
  expect(unpacked(packed(tree)).tree).toEqual([{}, numbers(MEMBERS_MAX, 0).map(() => 'ababababab')])
})

test('I4: two payloads have no differences only if they are equal, and ignoring all differences makes them a repeat', async () => {
  const name = fc.constantFrom('a', 'b', '*', '$', 'a.b', 'x y', '', '12345')
  const { json } = fc.letrec((tie) => ({
    json: fc.oneof(
      { maxDepth: 3 },
      fc.constantFrom(1, 2, null, '', '}', '\\"'),
      fc.array(tie('json'), { maxLength: 2 }),
      fc.dictionary(name, tie('json'), { maxKeys: 3 }),
    ),
  }))
  await fc.assert(
    fc.property(json, json, (first, second) => {
      const paths = differences(first, second) ?? []
      expect(paths.length === 0).toBe(canonicalJson(first) === canonicalJson(second))
      if (paths.length === 0 || paths.includes('(payload)')) return
      const stored = storedFingerprint(printOf(first), SECRETS)
      expect(printOf(second, paths).members?.repeats(stored, SECRETS)).toBe(true)
      expect(printOf(second, ['other']).members?.repeats(stored, SECRETS)).toBe(false)
    }),
    { numRuns: 300 },
  )
})

test('T4: the stored digests show neither names nor equal values, and hidden names are not in them at all', () => {
  const payload = { cardNumber: '4242', by: { 'ann@example.com': 1 } }
  const [one, two] = [1, 2].map(() => storedFingerprint(printOf(payload), SECRETS))
  if (one === undefined || two === undefined) throw new Error('two were made')
  expect(Buffer.from(one.memberDigests ?? []).includes('cardNumber')).toBe(false)
  const [first, second] = [one, two].map((stored) => JSON.stringify(opened(stored, SECRETS)))
  expect(first).toContain('cardNumber')
  expect(first).not.toContain('ann')
  expect(first).not.toBe(second)
  expect(opened(one, { current: 'k1', keys: { k1: Buffer.alloc(32, 2) } })).toBe('none')
  expect(storedFingerprint(printOf(payload), undefined)).not.toHaveProperty('memberDigests')
})

test('a process of an earlier release finds its own fingerprint in a new record, and digests that it outdates are not used', () => {
  const stored = storedFingerprint(printOf({ n: 1, sentAt: 1 }), SECRETS)
  expect(matchesStored(fingerprint({ n: 1, sentAt: 1 }), stored, SECRETS)).toBe('same')
  const replaced = { ...stored, ...storedFingerprint(fingerprint({ n: 2 }), SECRETS) }
  const { members } = printOf({ n: 1, sentAt: 2 }, ['sentAt'])
  expect(members?.repeats(stored, SECRETS)).toBe(true)
  expect(members?.repeats(replaced, SECRETS)).toBe(false)
  expect(members?.differenceFrom(replaced, SECRETS).paths).toBeUndefined()
})

test('damaged digests and those of a later format name no members', () => {
  const stored = storedFingerprint(printOf({ n: 1 }), SECRETS)
  const bytes = Buffer.from(stored.memberDigests ?? [])
  for (let at = 0; at < bytes.length; at++) {
    for (const memberDigests of [bytes.subarray(0, at), bytes.map((byte, place) => (place === at ? byte ^ 2 : byte))]) {
      expect(opened({ ...stored, memberDigests }, SECRETS)).toBeTypeOf('string')
    }
  }
})

test.each<[string, unknown]>([
  ['at', { items: [{ at: 1, n: 1 }], 'a.b': 1 }],
  ['$.at', { items: [{ at: 1, n: 1 }], 'a.b': 1 }],
  ['items[*].at', { at: 1, items: [{ n: 1 }], 'a.b': 1 }],
  ['*[0].at', { at: 1, items: [{ n: 1 }], 'a.b': 1 }],
  ['items[0]', { at: 1, items: [null], 'a.b': 1 }],
  ['["a.b"]', { at: 1, items: [{ at: 1, n: 1 }] }],
  ['items.at', { at: 1, items: [{ at: 1, n: 1 }], 'a.b': 1 }],
])('R64: ignoring %s gives the fingerprint of the payload without it', (path, rest) => {
  expect(printOf({ at: 1, items: [{ at: 1, n: 1 }], 'a.b': 1 }, [path]).value).toEqual(fingerprint(rest).value)
})

test('ignoreMembers refuses anything but a list of paths', () => {
  for (const wrong of [
    'sentAt',
    [''],
    ['a..b'],
    ['.a'],
    ['a.'],
    ['a[]'],
    ['a[b]'],
    ['a[0]b'],
    ['(query)'],
    [1],
    [undefined],
    null,
  ]) {
    expect(() => checkedPaths('ignoreMembers', wrong as never)).toThrow(/^ignoreMembers takes a list of paths/)
  }
})
