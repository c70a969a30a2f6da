import { readFile } from 'node:fs/promises'
import type { TestProject } from 'vitest/node'

/** The source of each test file that this run executes in the project. */
export async function selectedTexts({ name, vitest }: TestProject): Promise<readonly string[]> {
  const filters = 'filenamePattern' in vitest && Array.isArray(vitest.filenamePattern) ? vitest.filenamePattern : []
  const selected = await vitest.globTestSpecifications(filters.map(String))
  const files = selected.filter(({ project }) => project.name === name).map(({ moduleId }) => moduleId)
  return Promise.all(files.map((file) => readFile(file, 'utf8')))
}
