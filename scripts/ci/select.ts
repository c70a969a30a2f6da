/** Select: the steps of `npm run check:release` for some areas, and the files on which each of their units depends. */
import { readFileSync } from 'node:fs'
import { unitOf } from '../mutants/changed.ts'
import type { Mutant } from '../mutants/mutant.ts'
import { filesOf, PARTS } from '../versions/parts.ts'
import { areaOf, areasOfTest } from './areas.ts'
import type { Unit } from './resume.ts'
import type { Step } from './run-steps.ts'

export interface Selection {
  readonly areas: readonly string[]
  /** Also every part of the other versions, every window of the checkout, every seeded case, and the longer soaks. */
  readonly isAll: boolean
  /** The files of Vitest's project `release`. */
  readonly releaseTests: readonly string[]
  /** The mutants that are due, each with the file that it breaks. */
  readonly mutants: readonly Mutant[]
}

const LIBRARY = ['core', 'postgres', 'http', 'messages']

/** A command that passes or fails as a whole. */
interface Proof {
  readonly script: string
  readonly flags: string
  /** In place of `flags`, with `--all`. */
  readonly allFlags?: string
  /** Has its own code. */
  readonly folder: string
  readonly areas: readonly string[]
}

/** The stand-ins throttle, so their soaks need several times longer for each kill. */
const onStandIn = (broker: string, area: string): Proof => ({
  script: 'soak',
  flags: `--broker ${broker} --kills 30`,
  allFlags: `--broker ${broker} --kills 100`,
  folder: 'scripts/soak/',
  areas: [area],
})

export const PROOFS: readonly Proof[] = [
  { script: 'soak', flags: '--kills 300', folder: 'scripts/soak/', areas: LIBRARY },
  { script: 'soak', flags: '--failovers 30', allFlags: '--failovers 100', folder: 'scripts/soak/', areas: LIBRARY },
  { script: 'windows', flags: '', folder: 'scripts/windows/', areas: LIBRARY },
  { script: 'soak', flags: '--store mongodb --kills 100', folder: 'scripts/soak/', areas: ['mongodb'] },
  {
    script: 'soak',
    flags: '--store mongodb --failovers 10',
    allFlags: '--store mongodb --failovers 30',
    folder: 'scripts/soak/',
    areas: ['mongodb'],
  },
  { script: 'soak', flags: '--broker kafka --kills 100', folder: 'scripts/soak/', areas: ['kafka'] },
  onStandIn('sqs', 'aws'),
  onStandIn('service-bus', 'azure'),
  // The times of the zoo depend on the machine.
  { script: 'drill:zoo', flags: '--untimed', folder: 'scripts/drill-zoo/', areas: ['drill'] },
]

/** No code imports such a file, so its mend repeats only that file. */
const TEST_FILE = /^test\/.*\.test\.ts$/
const RELEASED = 'test/released/'

const REPORTERS = ['--reporter=minimal', '--reporter=./scripts/ci/record-reporter.ts']

export function stepsOf(selection: Selection): readonly Step[] {
  const steps = [releaseTests(selection), ...versions(selection), ...proofs(selection), mutants(selection)]
  return steps.filter(({ units }) => units.length > 0)
}

function releaseTests({ areas, isAll, releaseTests: files }: Selection): Step {
  return {
    name: isAll ? 'release tests with every window' : 'release tests',
    units: files.filter((file) => areasOfTest(file, textOf(file)).some(among(areas))).map((file) => testFile(file)),
    command: (open) => npm('test:release', ...REPORTERS, ...open),
    env: isAll ? { CHECKOUT_WINDOWS: 'all', SEEDED_CASES: 'all' } : {},
  }
}

function versions({ areas, isAll }: Selection): readonly Step[] {
  return Object.entries(PARTS)
    .filter(([, { isUsual }]) => isAll || isUsual === true)
    .filter(([name]) => areas.includes('versions') || (areas.includes('mongodb') && name.endsWith('mongodb')))
    .map(([name, part]) => ({
      name: `versions ${name}`,
      units: filesOf(part).map((file) => testFile(file, 'scripts/versions/')),
      command: (open) => npm('test:versions', name, ...REPORTERS, ...open.map((file) => `--only=${file}`)),
    }))
}

function proofs({ areas: asked, isAll }: Selection): readonly Step[] {
  return PROOFS.filter(({ areas }) => areas.some(among(asked))).map(({ script, folder, areas, ...proof }) => {
    const flags = isAll ? (proof.allFlags ?? proof.flags) : proof.flags
    const name = `${script} ${flags}`.trim()
    const command = npm(script, ...flags.split(' ').filter(Boolean))
    return { name, units: [unit(name, areas, [folder])], isWhole: true, command: () => command }
  })
}

function mutants({ areas, mutants: due }: Selection): Step {
  const chosen = due.filter(({ file, test }) => areas.includes('mutants') || areas.includes(areaOf(file, test.file)))
  const ids = new Map(chosen.map((mutant) => [unitOf(mutant).name, mutant.id]))
  return {
    name: 'mutants',
    units: chosen.map(unitOf),
    command: (open) => npm('mutants', '--only', open.map((name) => ids.get(name)).join(',')),
  }
}

/** A test also depends on the pages and examples that it names, which are in other areas. */
function testFile(file: string, ...folders: readonly string[]): Unit {
  const text = textOf(file)
  const frozen = file.startsWith(RELEASED) ? [RELEASED] : []
  return unit(file, areasOfTest(file, text), [
    ...folders,
    ...frozen,
    ...(text.match(/\b(docs|examples)\/[\w/-]+/g) ?? []),
  ])
}

/** @param starts - Beginnings of further paths on which it depends. */
function unit(name: string, areas: readonly string[], starts: readonly string[]): Unit {
  const isInput = (path: string) => areas.includes(areaOf(path)) || starts.some((start) => path.startsWith(start))
  return { name, dependsOn: (path) => (TEST_FILE.test(path) ? path === name : isInput(path)) }
}

const npm = (script: string, ...args: readonly string[]) => ['npm', 'run', '--silent', script, '--', ...args]
const among = (areas: readonly string[]) => (area: string) => areas.includes(area)
const textOf = (file: string): string => readFileSync(file, 'utf8')
