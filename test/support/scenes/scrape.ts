/** The text of a scrape as a map from series to values. */

export type Scrape = Readonly<Record<string, number>>

/** The series have no prefix: `warnings_total{code="no-worker"}`. */
export async function scrape(registry: { metrics(): Promise<string> }): Promise<Scrape> {
  const lines = [...(await registry.metrics()).matchAll(/^effectively_once_(.+) (\S+)$/gm)]
  return Object.fromEntries(lines.map(([, series, value]) => [series, Number(value)]))
}

/** The series of one metric that are above zero, by their labels' values: `{ 'outbox pending': 2 }`. */
export function above(scraped: Scrape, metric: string): Scrape {
  const own = Object.entries(scraped).filter(([series, value]) => series.split('{')[0] === metric && value > 0)
  const labelsOf = (series: string) => [...series.matchAll(/="([^"]*)"/g)].map(([, text]) => text).join(' ')
  return Object.fromEntries(own.map(([series, value]) => [labelsOf(series), value]))
}
