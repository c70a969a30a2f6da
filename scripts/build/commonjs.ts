/**
 * Makes the CommonJS files from the built ES modules, file by file.
 *
 * npm packs files in the order of their extension and name, and gzip finds repeated text within 32 kB. So a CommonJS chunk
 * keeps the name of its ES module, in a folder of its own, and adds little to the tarball if it is smaller than that.
 */
import { mkdirSync, writeFileSync } from 'node:fs'
import { basename } from 'node:path'
import { rolldown } from 'rolldown'
import type { EntryPoint } from './entry-points.ts'

export async function writeCommonJs(entryPoints: readonly EntryPoint[], folder: string): Promise<void> {
  const build = await rolldown({
    input: Object.fromEntries(entryPoints.map(({ module }) => [module.replace(/^\.\/dist\/|\.js$/g, ''), module])),
    external: (id) => !/^[./]/.test(id) || id.endsWith('.cjs'),
    makeAbsoluteExternalsRelative: false,
    platform: 'node',
    treeshake: false,
    experimental: { attachDebugInfo: 'none' },
  })
  await build.write({
    dir: 'dist',
    format: 'cjs',
    preserveModules: true,
    entryFileNames: ({ isEntry, name }) => (isEntry ? '[name].cjs' : `${folder}/${basename(name)}.js`),
    charset: 'ascii',
    minify: false,
    comments: { legal: true, annotation: false, jsdoc: false },
  })
  await build.close()
  mkdirSync(`dist/${folder}`, { recursive: true })
  writeFileSync(`dist/${folder}/package.json`, '{ "type": "commonjs" }\n')
}
