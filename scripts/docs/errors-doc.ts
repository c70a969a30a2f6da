/** The text of docs/errors.md, made from the table of codes. `npm run docs:errors` writes it; a test compares both. */
import { ERRORS, type ErrorCode, type ErrorFacts } from '../../src/shared/errors.ts'
import { HELP } from './errors-help.ts'

const yesNo = (value: boolean): string => (value ? 'yes' : 'no')

function row([code, facts]: readonly [string, ErrorFacts]): string {
  const { status, retryable, retryAfter, safeNewKey } = facts
  const retry = retryable && retryAfter ? 'yes, after `retryAfterMs`' : yesNo(retryable)
  const newKey = safeNewKey === null ? '' : yesNo(safeNewKey)
  return `| [${code}](#${code.toLowerCase()}) | ${status ?? ''} | ${retry} | ${newKey} |`
}

/** docs/errors.md as it must be. */
export function errorsDoc(errors: Readonly<Record<ErrorCode, ErrorFacts>> = ERRORS): string {
  const codes = Object.entries(errors) as [ErrorCode, ErrorFacts][]
  return `# Errors

<!-- Generated from src/shared/errors.ts and scripts/docs/errors-help.ts by \`npm run docs:errors\`; do not edit. -->

Errors of this package are \`OnceError\`s. The message says what happened and what to do next. Programs use \`code\`, \`retryable\`,
\`retryAfterMs\`, \`status\` and \`safeNewKey\`, which are stable; messages may change. A wrong argument is a \`TypeError\` that names
the option. Errors of your own callbacks reach you unchanged.

\`\`\`ts
import { isOnceError } from 'effectively-once'

export function statusOf(error: unknown): number {
  return isOnceError(error) ? (error.status ?? 500) : 500
}
\`\`\`

| Code | HTTP status | Retry with the same key | New key is safe |
| --- | --- | --- | --- |
${codes.map(row).join('\n')}

${codes.map(([code, { when }]) => `## ${code}\n\n${when}\n\n${HELP[code].trim()}`).join('\n\n')}
`
}
