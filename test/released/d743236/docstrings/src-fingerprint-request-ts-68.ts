
import type { IncomingMessage } from 'node:http'
import { requestFingerprint } from 'effectively-once'
declare const req: IncomingMessage & { method: string; url: string }
declare const rawBody: Uint8Array
requestFingerprint({ method: req.method, target: req.url, headers: req.headers, body: rawBody }, { headers: ['api-version'] })

export {}
