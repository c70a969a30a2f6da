/** The text of docs/reference/warnings.md, made from the comments on the members of `WarningCode`. */
import { readFileSync } from 'node:fs'
import { posix } from 'node:path'

const UNION = 'src/shared/warning-code.ts'
const MEMBER =
  /^(?: {2}\/\/ (?<heading>.+)\n)?(?: {2}\/\*\*(?<comment>(?:(?!\*\/).|\n)+)\*\/\n)? {2}\| '(?<code>[^']+)'$/gm

function entry(member: RegExpMatchArray): string {
  const { heading, comment, code } = member.groups ?? {}
  if (comment === undefined) throw new Error(`${UNION}: give '${code}' a doc comment with its cause and its fix`)
  const text = comment
    .replaceAll(/\s*\n *\*? */g, ' ')
    .replaceAll(/(?<=\]\()docs\/[^)#]+/g, (page) => posix.relative('docs/reference', page))
  return `${heading === undefined ? '' : `\n## ${heading}\n\n`}- \`${code}\`: ${text.trim()}`
}

/** docs/reference/warnings.md as it must be. */
export function warningsDoc(): string {
  return `# Warnings

<!-- Generated from ${UNION} by \`npm run docs:warnings\`; do not edit. -->

If something is wrong and no caller gets an error, the package writes a warning: one line on standard error. The line names the cause and
the next step, and ends with a code in brackets, such as \`[no-worker]\`. Codes are stable, but messages may change.
${[...readFileSync(UNION, 'utf8').matchAll(MEMBER)].map(entry).join('\n')}

## How warnings are reported

A mistake in the program is reported once. A repeating failure is reported when it begins. Summaries with a \`count\` follow after one minute,
after ten minutes, then every hour, and at \`once.close()\`.

- If you give \`createOnce\` a \`logger\` or an \`onEvent\`, warnings go there instead. \`quiet: true\` turns off the lines on standard error.
- If a worker, relay or consumer has its own \`onEvent\`, or a route its own \`onError\`, that callback gets its failures in place of the line.
  For a route or webhook, these are \`tables-not-ready\`, \`routes-unavailable\` and the codes that begin with \`route-\`.
- The checks for \`no-worker\`, \`no-relay\`, \`not-captured\`, \`connector-stopped\`, \`not-started\` and \`needs-caller\` are off under \`NODE_ENV=test\`,
  \`node --test\` and drills.

A warning contains no payload, idempotency key or password, unless you set [\`errorDetails\`](../operate/monitor.md) and an error quotes one. Without
that option, warnings about jobs, schedules and effects quote an error only up to the first word that could be data. A scope appears only with
\`identify: true\`, except the fixed \`scope\` of a webhook route.

An [error](../errors.md) of the database includes the server's address, so if you catch a \`OnceError\`, send your caller only its \`code\`.

## Logger

\`createOnce({ store, logger })\` takes pino, \`console\`, or an object whose \`info\`, \`warn\` and \`error\` take \`(fields, message)\`. The logger
gets each warning, even if a part has its own callback. The level is \`error\` for work that waits for a person, \`info\` for \`recovered\`, and
otherwise \`warn\`. If the logger throws, the warning goes to standard error.

- The fields are \`code\`, \`count\` and the subject: \`operationId\`, \`messageId\`, \`kind\`, \`effect\`, \`consumer\`, \`topic\`, \`route\` or \`schedule\`.
- \`err\` is a copy of the error. The message of your own error is logged only with \`errorDetails: true\`. Its name and code are always logged,
  so keep data out of them.
- \`identify: true\` adds the \`key\` of a request, job or consumed message, and a message's \`correlationId\`.
`
}
