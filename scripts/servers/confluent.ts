/**
 * Confluent's Kafka client. Its own installation downloads a binary or librdkafka's sources from GitHub, so it is built here
 * against conda-forge's librdkafka. That needs a C++ compiler, and the headers of this Node.js.
 */
import { writeFileSync } from 'node:fs'
import { dirname, join } from 'node:path'
import { cached, fromConda, type Installed, run } from '../versions/install.ts'

export const CONFLUENT = '@confluentinc/kafka-javascript'
const VERSION = '1.11.1'

export async function installConfluent(): Promise<Installed> {
  const { folder: prefix, versions } = await fromConda('librdkafka=2.14.1')
  return cached('confluent', `${VERSION} ${versions} ${process.versions.modules}`, async (folder) => {
    writeFileSync(
      join(folder, 'package.json'),
      JSON.stringify({ private: true, dependencies: { [CONFLUENT]: VERSION } }),
    )
    await run('npm', ['install', '--prefix', folder, '--no-audit', '--no-fund', '--ignore-scripts'], folder)
    const settings = [
      'BUILD_LIBRDKAFKA=0',
      `CXXFLAGS=-O0 -I${prefix}/include/librdkafka`,
      `LDFLAGS=-L${prefix}/lib -Wl,-rpath,${prefix}/lib`,
    ]
    // npm brings node-gyp, and puts it on the path of the commands that it runs.
    const build = [
      'npm',
      'explore',
      CONFLUENT,
      '--',
      'node-gyp',
      'rebuild',
      `--nodedir=${dirname(dirname(process.execPath))}`,
    ]
    await run('env', [...settings, ...build], folder)
    return `${CONFLUENT}-${VERSION}, ${versions}`
  })
}
