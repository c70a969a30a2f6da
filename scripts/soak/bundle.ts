/** Bundle: the processes start from one file, which takes a tenth of the time of compiling at each start. */
import { join } from 'node:path'
import { rolldown } from 'rolldown'
import { migrations } from '../build/migrations.ts'
import { mutants } from '../mutants/all.ts'
import { Tree } from '../mutants/tree.ts'

export const FOLDER = '.tmp/soak'

interface Parts {
  readonly broker: string
  readonly store: string
  readonly mutant?: string | undefined
}

/** @param entry - From this folder. */
export async function bundleChild(entry: string, { broker, store, mutant }: Parts): Promise<string> {
  const broken = mutants.find(({ id }) => id === mutant)
  if (mutant !== undefined && broken?.file.startsWith('src/') !== true) {
    const ids = mutants.filter(({ file }) => file.startsWith('src/')).map(({ id }) => id)
    console.error(`--mutant takes one of src: ${ids.join(', ')}`)
    process.exit(2)
  }
  const tree = broken === undefined ? undefined : new Tree(process.cwd())
  try {
    if (broken !== undefined) tree?.apply(broken)
    const folder = join(tree?.root ?? process.cwd(), 'scripts/soak')
    const build = await rolldown({
      input: join(folder, entry),
      resolve: {
        alias: {
          './brokers/rabbitmq.ts': join(folder, `brokers/${broker}.ts`),
          '../brokers/rabbitmq.ts': join(folder, `brokers/${broker}.ts`),
          './stores/postgres-application.ts': join(folder, `stores/${store}-application.ts`),
          './postgres-application.ts': join(folder, `failover/${store}-application.ts`),
        },
      },
      external: (id) => !/^[./]/.test(id),
      platform: 'node',
      plugins: [migrations],
    })
    const file = `${FOLDER}/${process.pid}/child.mjs`
    await build.write({ file, format: 'esm', codeSplitting: false, sourcemap: 'inline' })
    await build.close()
    return file
  } finally {
    tree?.remove()
  }
}
