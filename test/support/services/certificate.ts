/** A new self-signed certificate for 127.0.0.1, in files that a server of another user can read. */
import { execFileSync, spawnSync } from 'node:child_process'
import { chmodSync, mkdtempSync, rmSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { installedForHeavy } from './heavy.ts'

export const canMakeCertificate: boolean = installedForHeavy('openssl', spawnSync('openssl', ['version']).status === 0)

export interface Certificate {
  readonly certFile: string
  readonly keyFile: string
  remove(): void
}

export function makeCertificate(): Certificate {
  const folder = mkdtempSync(join(tmpdir(), 'effectively-once-tls-'))
  const [certFile, keyFile] = [join(folder, 'cert.pem'), join(folder, 'key.pem')]
  const request = 'req -x509 -newkey ec -pkeyopt ec_paramgen_curve:P-256 -nodes -days 1 -subj /CN=shop'.split(' ')
  const files = ['-addext', 'subjectAltName=IP:127.0.0.1', '-out', certFile, '-keyout', keyFile]
  execFileSync('openssl', [...request, ...files], { stdio: 'pipe' })
  chmodSync(folder, 0o755)
  for (const file of [certFile, keyFile]) chmodSync(file, 0o644)
  return { certFile, keyFile, remove: () => rmSync(folder, { recursive: true, force: true }) }
}
