import { mkdirSync, mkdtempSync, realpathSync, rmSync, writeFileSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { dirname, join } from 'node:path'
import { onTestFinished } from 'vitest'
import { git } from '../../../scripts/ci/source.ts'

type Files = Readonly<Record<string, string>>

/** A folder with these files, which is removed after the test. */
export class Folder {
  readonly root: string = realpathSync(mkdtempSync(join(tmpdir(), 'effectively-once-repository-')))

  constructor(files: Files) {
    onTestFinished(() => rmSync(this.root, { recursive: true, force: true }))
    this.write(files)
  }

  write(files: Files): void {
    for (const [path, text] of Object.entries(files)) {
      mkdirSync(dirname(join(this.root, path)), { recursive: true })
      writeFileSync(join(this.root, path), text)
    }
  }
}

/** A repository of git whose first commit has these files. */
export class Repository extends Folder {
  constructor(files: Files) {
    super({ '.gitignore': '.tmp/\n', ...files })
    git(this.root, ['init'])
    this.commit()
  }

  commit(): void {
    git(this.root, ['add', '--all'])
    const settings = ['user.name=test', 'user.email=test@example.com', 'commit.gpgsign=false']
    git(this.root, [...settings.flatMap((setting) => ['-c', setting]), 'commit', '--message=files'])
  }
}
