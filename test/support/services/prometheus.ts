/** A private Prometheus from Debian, and its `promtool`. The server ends with this process. */
import { execFile, spawn } from 'node:child_process'
import { once } from 'node:events'
import { existsSync } from 'node:fs'
import { mkdtemp, rm, writeFile } from 'node:fs/promises'
import { tmpdir } from 'node:os'
import { join, resolve } from 'node:path'
import { createInterface } from 'node:readline'
import { installedForHeavy } from './heavy.ts'

const SERVER = '/usr/bin/prometheus'

export const canStartPrometheus: boolean = installedForHeavy('prometheus', existsSync(SERVER))
export const RULES: string = resolve('docs/operate/prometheus/alerts.yml')

/** The server chooses a free port. The shell ends with the server, and ends the server when its pipe closes. */
const SCRIPT = `
{ "$1" --web.listen-address=127.0.0.1:0 --config.file="$2/config.json" --storage.tsdb.path="$2/data"; kill -KILL 0; } &
read -r _
rm -rf "$2"
kill -KILL 0
`

const newFolder = () => mkdtemp(join(tmpdir(), 'effectively-once-prometheus-'))

export interface Prometheus {
  /** The labels of each series that the expression returns now. @throws if the server refuses the expression. */
  query(expression: string): Promise<readonly Readonly<Record<string, string>>[]>
  stop(): Promise<void>
}

/** Scrapes one port of 127.0.0.1, and evaluates the shipped rules. */
export async function startPrometheus(port: number): Promise<Prometheus> {
  const folder = await newFolder()
  const config = {
    global: { scrape_interval: '1s', evaluation_interval: '250ms' },
    rule_files: [RULES],
    scrape_configs: [{ job_name: 'shop', static_configs: [{ targets: [`127.0.0.1:${port}`] }] }],
  }
  await writeFile(join(folder, 'config.json'), JSON.stringify(config))
  const child = spawn('/bin/sh', ['-c', SCRIPT, 'prometheus', SERVER, folder], {
    detached: true,
    stdio: ['pipe', 'ignore', 'pipe'],
  })
  const ended = once(child, 'exit')
  const stop = async () => {
    child.stdin.end()
    await ended
    await rm(folder, { recursive: true, force: true })
  }
  const log: string[] = []
  for await (const line of createInterface(child.stderr)) {
    log.push(line)
    const [, address] = /msg="Listening on" address=(127\.0\.0\.1:\d+)/.exec(log.join('\n')) ?? []
    if (address === undefined || !log.some((one) => one.includes('Server is ready'))) continue
    child.stderr.resume()
    return { query: (expression) => query(address, expression), stop }
  }
  await stop()
  throw new Error(`prometheus ended while starting:\n${log.join('\n')}`)
}

async function query(address: string, expression: string): ReturnType<Prometheus['query']> {
  const response = await fetch(`http://${address}/api/v1/query?query=${encodeURIComponent(expression)}`)
  if (!response.ok) throw new Error(`${expression}: ${await response.text()}`)
  const { data } = (await response.json()) as { data: { result: { metric: Record<string, string> }[] } }
  return data.result.map(({ metric }) => metric)
}

/** Runs `promtool`. Returns its complaints, or an empty text. */
export function promtool(words: readonly string[], input = ''): Promise<string> {
  return new Promise((done) => {
    const child = execFile('/usr/bin/promtool', words, (error, out, err) =>
      done(error === null ? '' : `${error.message}${out}${err}`),
    )
    // It may end without reading.
    child.stdin?.on('error', () => {}).end(input)
  })
}

/**
 * Runs `promtool test rules`, and returns its complaints.
 *
 * @param series - The values of each minute, in promtool's notation.
 * @param firing - By minute: the names of all alerts that fire then.
 */
export async function testRules(
  series: Readonly<Record<string, string>>,
  firing: Readonly<Record<number, readonly string[]>>,
): Promise<string> {
  const unit = {
    interval: '1m',
    input_series: Object.entries(series).map(([name, values]) => ({ series: `effectively_once_${name}`, values })),
    promql_expr_test: Object.entries(firing).map(([minute, names]) => ({
      expr: 'group by (alertname) (ALERTS{alertstate="firing"})',
      eval_time: `${minute}m`,
      exp_samples: names.map((name) => ({ labels: `{alertname="${name}"}`, value: 1 })),
    })),
  }
  const folder = await newFolder()
  try {
    const file = join(folder, 'test.json')
    await writeFile(file, JSON.stringify({ rule_files: [RULES], evaluation_interval: '1m', tests: [unit] }))
    return await promtool(['test', 'rules', file])
  } finally {
    await rm(folder, { recursive: true, force: true })
  }
}
