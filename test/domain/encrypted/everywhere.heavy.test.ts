/** A card number goes through every entry point, and the whole database is searched for it. */
import { describe, expect, test } from 'vitest'
import type { EncryptionKeys } from '../../../src/index.ts'
import { columnsWith } from '../../support/dump.ts'
import { CARD } from '../../support/scenes/card.ts'
import { ACT, KEYS, type Shop, useShop } from '../../support/scenes/encrypted-shop.ts'
import { PATHS } from './paths.ts'

/** The columns that held the card number at some moment. */
async function walked(shop: Shop, path: string, encryption?: EncryptionKeys): Promise<string[]> {
  const seen = new Set<string>()
  const look = async () => {
    for (const column of await columnsWith(shop.pool, CARD)) seen.add(column)
  }
  await PATHS[path]?.({ once: shop.app(encryption), pool: shop.pool, look })
  await look()
  return [...seen]
}

async function eraseAll(shop: Shop, encryption?: EncryptionKeys) {
  const { admin } = shop.app(encryption)
  for (const { of, id } of (await admin.erase({ scope: 'acme' }, { ...ACT, dryRun: true })).left) {
    if (of === 'stream') await admin.erase({ id }, ACT)
  }
  return await admin.erase({ scope: 'acme', messages: { field: 'card', value: CARD } }, ACT)
}

describe('with encryption', () => {
  const shop = useShop()
  test.each(Object.keys(PATHS))('T2, T7: no column ever holds the card number of %s', async (path) => {
    expect(await walked(shop, path, KEYS)).toEqual([])
    expect(await eraseAll(shop, KEYS)).toMatchObject({ left: [], complete: true })
    expect(
      (
        await shop.pool.query(
          'select from effectively_once.operation where member_digests is not null and scope like $1',
          ['["acme"%'],
        )
      ).rows,
    ).toEqual([])
    expect(await columnsWith(shop.pool, 'encrypted:')).toEqual([])
  })
})

describe('without encryption', () => {
  const shop = useShop()
  test.each(Object.keys(PATHS))('T7: the search finds the card number of %s, and not after erase', async (path) => {
    expect(await walked(shop, path)).not.toEqual([])
    expect(await eraseAll(shop)).toMatchObject({ left: [], complete: true })
    expect(await columnsWith(shop.pool, CARD)).toEqual([])
  })

  test.each(['$1', "encode(convert_to('ab' || $1, 'utf8'), 'base64')", "convert_to($1, 'utf8')::text"])(
    'the search finds %s',
    async (form) => {
      await shop.pool.query(`create table notes as select ${form.replace('$1', `'${CARD}'`)}::text as note`)
      expect(await columnsWith(shop.pool, CARD)).toContain('notes.note')
      await shop.pool.query('drop table notes')
    },
  )
})
