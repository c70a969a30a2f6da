/** Finds folders that lie side by side and import each other, directly or through other folders beside them. */

/** An import, by paths from the root of the repository. */
export interface Import {
  readonly from: string
  readonly to: string
}

/** For each circle, one import of each of its steps. Files that lie directly in a folder may import its subfolders and back. */
export function folderCircles(imports: readonly Import[]): readonly (readonly Import[])[] {
  const steps = new Map<string, Map<string, Import>>()
  for (const one of imports) {
    const [from, to] = siblingsOf(one) ?? []
    if (from === undefined || to === undefined) continue
    steps.set(from, (steps.get(from) ?? new Map<string, Import>()).set(to, one))
  }
  const circles = new Map<string, readonly Import[]>()
  for (const start of steps.keys()) {
    // Breadth first, so that the shortest circle is named.
    const ways = new Map<string, readonly Import[]>([[start, []]])
    for (const [folder, way] of ways) {
      const back = steps.get(folder)?.get(start)
      if (back !== undefined) {
        const circle = [...way, back]
        circles.set(String(circle.map(({ from }) => from).sort()), circle)
        break
      }
      for (const [next, step] of steps.get(folder) ?? []) if (!ways.has(next)) ways.set(next, [...way, step])
    }
  }
  return [...circles.values()]
}

/** The two folders at which the paths part. */
function siblingsOf({ from, to }: Import): readonly [string, string] | undefined {
  const [ours, theirs] = [from.split('/').slice(0, -1), to.split('/').slice(0, -1)]
  const depth = ours.findIndex((name, index) => name !== theirs[index])
  if (depth < 0 || depth >= theirs.length) return undefined
  return [ours.slice(0, depth + 1).join('/'), theirs.slice(0, depth + 1).join('/')]
}
