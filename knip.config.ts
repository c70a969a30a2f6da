import type { KnipConfig } from 'knip'
import { entryPoints } from './scripts/build/entry-points.ts'

/** Dead code. Types are left out: a contract names its parts whether or not somebody imports them by name. */
const config: KnipConfig = {
  entry: [
    ...entryPoints().map(({ source }) => source),
    'console/main.tsx',
    // Started as processes of their own.
    'tools/cli/demo/*-child.ts',
    'tools/drill/{process,runner}/child.ts',
    'test/tools/drill/handlers/*.ts',
    'scripts/*/main.ts',
    'scripts/check/*.ts',
    'scripts/ci/{check-java,release}.ts',
    'scripts/docs/{check,write,freeze}-*.ts',
    // Read by VitePress.
    'scripts/site/.vitepress/{config,theme/index}.ts',
    // Read by Vitest in the copies that npm run mutants makes; bundled by npm run soak.
    'scripts/mutants/{vitest.config,server}.ts',
    'scripts/soak/child.ts',
    'scripts/soak/failover/child.ts',
    'scripts/soak/{stores,failover}/mongodb-application.ts',
    // Compiled by npm run windows.
    'scripts/windows/paths/entry.ts',
    'bench/**/*.ts',
    'test/support/processes/**/*.ts',
    // Named as a runner in vitest.config.ts.
    'test/support/further-stores.ts',
    'test/adapters/stores/postgres/libraries/applications/*.mjs',
    // Only compiled.
    'test/adapters/stores/postgres/libraries/types/*.ts',
    'test/package/*.types.ts',
  ],
  project: [
    '{src,tools}/**/*.ts',
    'console/**/*.{ts,tsx}',
    'scripts/**/*.ts',
    'test/**/*.ts',
    'test/adapters/stores/postgres/libraries/applications/*.mjs',
    '!scripts/clients/**',
    '!test/released/*/**/*',
    '!scripts/check/module-systems/**',
    'bench/**/*.ts',
  ],
  // Called by name in scripts/check/main.ts.
  ignoreDependencies: [
    '@arethetypeswrong/cli',
    'dependency-cruiser',
    'publint',
    // Loaded by name in test/support/http/vendors.ts, and what they need themselves.
    'express4',
    // Read as a file by test/console/visit.ts.
    'axe-core',
    // Used in examples/existing.
    '@nestjs/typeorm',
    // In the manifests that scripts/on-demand installs.
    '@dbos-inc/dbos-sdk',
    '@jest/globals',
    /^@node-idempotency\//,
    /^typedoc/,
    'vitepress',
  ],
  // From Debian; it compiles a service for the probe's tests. OpenSSL makes certificates for tests.
  ignoreBinaries: ['flock', 'go', 'openssl'],
  ignoreExportsUsedInFile: true,
  exclude: ['types'],
}

export default config
