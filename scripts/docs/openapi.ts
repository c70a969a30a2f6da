/** The text of docs/openapi.yaml: the components of a guard with the default options. */
import {
  accepted,
  described,
  keyParameter,
  problemSchema,
  refusals,
  replayHeaders,
  statusSchema,
} from '../../src/http/openapi/components.ts'
import { manifest } from '../build/entry-points.ts'

const OPENAPI = '3.1.0'
const HEAD = `# Components for the OpenAPI description of guarded routes with the default options. Refer to them:
#   parameters: [{ $ref: 'openapi.yaml#/components/parameters/IdempotencyKey' }]
#   responses: { '409': { $ref: 'openapi.yaml#/components/responses/Idempotency409' } }
# Written by \`npm run docs:openapi\`.
`

export function openapiDocument(): object {
  const route = described({ scope: () => '' })
  const renamed = (parts: object, nameOf: (name: string) => string) =>
    Object.fromEntries(Object.entries(parts).map(([name, part]) => [nameOf(name), part]))
  return {
    openapi: OPENAPI,
    info: { title: manifest().name, version: manifest().version },
    paths: {},
    components: {
      parameters: { IdempotencyKey: keyParameter(route) },
      headers: renamed(replayHeaders(route), (name) => name.replace('-', '')),
      responses: {
        Accepted: accepted({ $ref: '#/components/schemas/OperationStatus' }),
        ...renamed(refusals(route), (status) => `Idempotency${status}`),
      },
      schemas: { IdempotencyProblem: problemSchema(OPENAPI), OperationStatus: statusSchema() },
    },
  }
}

export function openapiYaml(): string {
  return HEAD + yamlOf(openapiDocument(), '')
}

/** JSON is YAML, so only objects need another form. */
function yamlOf(members: object, indent: string): string {
  const lines = Object.entries(members).map(([name, value]) => {
    const isBlock = typeof value === 'object' && !Array.isArray(value) && Object.keys(value).length > 0
    return `${indent}${name}:${isBlock ? `\n${yamlOf(value, `${indent}  `)}` : ` ${inOneLine(value)}\n`}`
  })
  return lines.join('')
}

function inOneLine(value: unknown): string {
  return Array.isArray(value) ? `[${value.map(inOneLine).join(', ')}]` : JSON.stringify(value)
}
