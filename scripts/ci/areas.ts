/** The areas of `npm run check:release`. A file belongs to the first one that matches its path. */
const BY_PATH: Readonly<Record<string, RegExp>> = {
  docs: /^docs\/|^\.changeset\/|\.md$|scripts\/site\//,
  mutants: /^scripts\/mutants\//,
  mongodb: /mongo|\/documents\b/,
  kafka: /kafka|debezium|host-examples/,
  aws: /sqs/,
  azure: /cosmos|service-bus|event-hubs/,
  explore: /\/explore/,
  checkout: /(package|starters|drills)\/checkout/,
  drill: /\/(drills?|drill-zoo|zoo|windows)\//,
  probe: /\/probe\//,
  console: /console/,
  cli: /\/cli\//,
  upgrades: /\/released\//,
  postgres: /\/postgres/,
  http: /\/(http|frameworks|webhooks|client)\//,
  messages: /\/(brokers|inbox|listener|outbox|relay)\//,
}
const OTHERS = 'core'
/** A frozen release has files with the names of all areas, and changes none of them. */
const FROZEN = /^test\/released\/[0-9a-f]{7}\//

/** `versions` has no files of its own: it runs other tests again. */
export const AREAS: readonly string[] = [...Object.keys(BY_PATH), OTHERS, 'versions']

/** @param paths - From the root of the repository. A mutant has two: its source and its test. */
export function areaOf(...paths: readonly string[]): string {
  if (paths.some((path) => FROZEN.test(path))) return 'upgrades'
  return Object.entries(BY_PATH).find(([, pattern]) => paths.some((path) => pattern.test(path)))?.[0] ?? OTHERS
}

/** A test file also belongs to the area of each server that it shares. */
export function areasOfTest(path: string, text: string): readonly string[] {
  return [areaOf(path), ...(text.match(/\bshared(Mongo|Kafka)\b/g) ?? []).map((name) => areaOf(name.toLowerCase()))]
}
