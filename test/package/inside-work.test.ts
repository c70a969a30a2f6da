/** Nothing that is called inside guarded work commits by itself unnoticed: each public function has a class (./inside-work.ts). */
import { readFileSync } from 'node:fs'
import pg from 'pg'
import { afterAll, expect, test } from 'vitest'
import { migratedDatabase } from '../support/database.ts'
import { publicApi, SAME_AS, WITHOUT_DATABASE } from './inside-work.ts'

/** `./testing` has no function for an application's handlers. */
const NOT_WALKED = ['./package.json', './docs/openapi.yaml', './testing']

const database = await migratedDatabase()
const pool = new pg.Pool({ connectionString: database.url })
const { classes, objects, end } = await publicApi(pool)
afterAll(async () => {
  await end()
  await pool.end()
  await database.drop()
})

function functionsOf(value: unknown, path: string): string[] {
  if (typeof value === 'function') return [path]
  if (typeof value !== 'object' || value === null || Array.isArray(value)) return []
  const inherited = Object.entries(Object.getOwnPropertyDescriptors(Object.getPrototypeOf(value)))
  const methods = inherited.filter(([name, how]) => !(name in {}) && 'value' in how).map(([name]) => name)
  return [...Object.keys(value), ...methods].flatMap((name) => functionsOf(Reflect.get(value, name), `${path}.${name}`))
}

async function exportedFunctions(entryPoint: string): Promise<string[]> {
  const exported: object = await import(`effectively-once${entryPoint.slice(1)}`)
  return Object.entries(exported).flatMap(([name, value]) =>
    typeof value === 'function' ? [`${entryPoint} ${name}`] : [],
  )
}

test('every public function has a class', async () => {
  const entryPoints = Object.keys(JSON.parse(readFileSync('package.json', 'utf8')).exports)
  const exported = await Promise.all(
    entryPoints.filter((entryPoint) => !NOT_WALKED.includes(entryPoint)).map(exportedFunctions),
  )
  const members = Object.entries(objects).flatMap(([name, object]) => functionsOf(object, name))
  const listed = Object.entries(WITHOUT_DATABASE).flatMap(([entryPoint, names]) =>
    names.split(/\s+/).map((name) => `${entryPoint} ${name}`),
  )
  expect([...exported.flat(), ...members].sort()).toEqual(
    [...Object.keys(classes), ...Object.keys(SAME_AS), ...listed].sort(),
  )
  expect(Object.keys(classes)).toEqual(expect.arrayContaining(Object.values(SAME_AS)))
})
