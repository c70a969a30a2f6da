/** Writes docs/openapi.yaml. */
import { writeFileSync } from 'node:fs'
import { openapiYaml } from './openapi.ts'

writeFileSync('docs/openapi.yaml', openapiYaml())
