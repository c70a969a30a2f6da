/** The text of docs/reference/cli.md, made from the help of each command. Flags that several commands share stand once. */
import { Command, Help, type Option } from 'commander'
import { actOptions, IF_VERSION, INBOX, OUTBOX } from '../../tools/cli/act.ts'
import { bulkOptions } from '../../tools/cli/bulk.ts'
import { onceOptions } from '../../tools/cli/load-once.ts'
import { programOf } from '../../tools/cli/run.ts'
import { withExtracts } from './extracts.ts'

/** The page has only the purpose of these commands, which are for tests and demonstrations. */
const TESTING = ['demo', 'drill', 'kill-test', 'probe']

const help = new Help()

/** Outside of backticks, it marks flags and the words that Markdown or the site would take for markup. */
function markdown(text: string): string {
  const code = /`[^`]*`|'\[.*?\]'|(?<![\w-])--[a-z][\w-]*|[^\s(]*(?:[<[{]|:\/\/)\S*?(?=[).,;]*(?:\s|$))/g
  return text.replaceAll(code, (word) => (word.startsWith('`') ? word : `\`${word}\``))
}

function flagLine(option: Option): string {
  const text = markdown(help.optionDescription(option))
  return `- \`${option.flags}\`${option.mandatory ? ' (required)' : ''}: ${text}`
}

const flagsOf = (command: Command): string[] => command.options.map(flagLine)

const CONFIGURATION = flagsOf(onceOptions(new Command()))
const ANY_ACT = actOptions(new Command())
  .option(...IF_VERSION)
  .option(...OUTBOX)
  .option(...INBOX)
const ACTS = flagsOf(ANY_ACT).filter((line) => !CONFIGURATION.includes(line))
const FILTERS = flagsOf(bulkOptions(new Command(), 'redrive'))

/** The text that `--help` prints after the flags. An indented line is an item of a list, with its term before two spaces. */
function notesOf(command: Command): string {
  let notes = ''
  command.configureHelp({ formatHelp: () => '' }).configureOutput({ writeOut: (text) => void (notes += text) })
  command.outputHelp()
  const items = notes.replaceAll(/^ {2}(\S+(?: \S+)*)( {2,})?/gm, (_, term, gap) => `- \`${term}\`${gap ? ': ' : ''}`)
  return markdown(items.replaceAll(/:\n(?=- )/g, ':\n\n')).trim()
}

/** Names the shared flags of a command. Those of the configuration and of all acts are left out, because the page has their rule. */
function sharedLine({ options }: Command): string {
  const shared = options.filter((option) => !option.mandatory && [...ACTS, ...FILTERS].includes(flagLine(option)))
  const hasFilters = shared.some(({ long }) => long === '--waiting')
  const named = shared.filter((option) => !hasFilters || !FILTERS.includes(flagLine(option)))
  const names = [...(hasFilters ? ['[filters](#filters)'] : []), ...named.map(({ long }) => `\`${long}\``)]
  return names.length === 0 ? '' : `- Also ${names.join(', ')}`
}

function section(command: Command): string {
  const name = command.name()
  const purpose = markdown(command.description().replace(/^./, (letter) => letter.toUpperCase()))
  if (TESTING.includes(name)) return `## ${name}\n\n${purpose}. \`${name} --help\` has the flags.`
  const isAct = flagsOf(command).some((line) => line === ACTS[0])
  const usage = command.usage().replace('[options]', '').trim()
  const described = command.registeredArguments.filter(({ description }) => description !== '')
  const lines = [
    ...described.map((argument) => `- \`${argument.name()}\`: ${markdown(argument.description)}`),
    ...flagsOf(command).filter((line) => ![...CONFIGURATION, ...ACTS, ...FILTERS].includes(line)),
    sharedLine(command),
  ]
  const opening = `${usage === '' ? '' : `\`${name} ${usage}\`\n\n`}${purpose}.${isAct ? ' An [act](#acts).' : ''}`
  return [`## ${name}`, opening, lines.join('\n').trim(), notesOf(command)].filter((part) => part !== '').join('\n\n')
}

/** docs/reference/cli.md as it must be. */
export function cliDoc(): string {
  const program = programOf('', { out() {}, err() {}, env: {}, cwd: '.', signal: new AbortController().signal })
  return withExtracts(`# Command line

<!-- Generated from the help texts in tools/cli by \`npm run docs:cli\`; do not edit. -->

Run commands in a project that has the package installed. With \`--no\`, npx never downloads a package of that name.

\`\`\`sh
npx --no effectively-once list
\`\`\`

Each command has \`--help\`. Programs can do the same through \`once.admin\`. [Repair](../operate/repair.md) shows the commands in use.

${notesOf(program)}

Results go to standard output, and progress and errors to standard error. With \`--json\`, an [error](../errors.md) is printed as
\`{ "error": { "code", "message", "retryable", "hint", "docs" } }\`.

## Configuration

Commands use the database driver that your project has installed. Those that work on your database take these flags:

${CONFIGURATION.join('\n')}

You need a configuration file for \`relay\`, for \`horizon\`, and to read encrypted data. A TypeScript file is loaded through your project's \`tsx\`,
or else by Node.js. If the file exports only \`relay\`, the database still comes from \`--database\`.

\`\`\`ts examples/config/effectively-once.config.ts
\`\`\`

## Acts

An *act* is a command that changes stored work. If it is refused, it exits with 1. Standard error says what happens next, and how to undo it.

${ACTS.join('\n')}

## Filters

With these flags in place of an id, \`redrive\`, \`discard\` and \`cancel\` act on many at once. Messages need \`--inbox\` or \`--outbox\`. The exit code
is 1 if the act was refused for some of the work, and 0 if nothing matches.

${FILTERS.join('\n')}

${program.commands.map(section).join('\n\n')}
`)
}
