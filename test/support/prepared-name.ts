import { sqlFiles } from '../../scripts/build/sql-modules.ts'
import { statementName } from '../../src/shared/sql-statement.ts'

const statements = [...sqlFiles().values()].flat()

/** The name of a statement in the default schema. Throws for an unknown label, so that a test cannot miss its target. */
export function preparedName(label: string): string {
  const found = statements.find((statement) => statement.label === label && statement.prepared)
  if (found === undefined) throw new Error(`no prepared statement is labelled ${label}`)
  return statementName('effectively_once', found.name)
}
