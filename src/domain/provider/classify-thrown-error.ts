/**
 * Classify thrown error: classifies the error that a call threw.
 *
 * Clients throw answers too (a declined card, a 429), each in its own shape; those are read and classified as answers.
 * The rest are replies of SMTP and failures of the network.
 *
 * @module
 */

import { memberOf } from '../../shared/unknown-values.ts'
import { answerOf } from './answer-in-error.ts'
import { type Classified, classifyAnswer, type ProviderAnswer } from './classify-answer.ts'
import { afterEarlierRequests, earlierRequestsIn } from './earlier-requests.ts'
import { codeOf, neverSent } from './network-failure.ts'
import type { ProviderProfile } from './profile.ts'
import { providers } from './profiles.ts'
import { smtpFailureOf } from './smtp-failure.ts'

/**
 * Classifies a thrown value. If it contains a response, that decides; a request that was never sent is `transient`;
 * everything else is `ambiguous`. So is a failure that follows a retry of the client, because the first request may have got through.
 */
export function classifyFailure(profile: ProviderProfile, thrown: unknown): Classified {
  // `ai` wraps the errors of its own retries.
  const answer = answerOf(thrown) ?? answerOf(memberOf(thrown, 'lastError'))
  const last = answer === undefined ? withoutAnswer(thrown) : withAnswer(profile, answer)
  return afterEarlierRequests(last, earlierRequestsIn(thrown))
}

/** AWS throttles with a 400, and few calls name its profile. Its codes for that are distinct enough for a profile without rules. */
function withAnswer(profile: ProviderProfile, answer: ProviderAnswer): Classified {
  const own = classifyAnswer(profile, answer)
  if (own.kind !== 'refused' || profile.rules.length > 0) return own
  const ofAws = classifyAnswer(providers.aws, answer)
  return ofAws.kind === 'transient' ? ofAws : own
}

function withoutAnswer(thrown: unknown): Classified {
  const smtp = smtpFailureOf(thrown)
  const code = smtp?.code ?? codeOf(thrown)
  return {
    kind: smtp?.kind ?? (neverSent(thrown) ? 'transient' : 'ambiguous'),
    decides: 'attempt',
    replayed: false,
    status: undefined,
    codes: code === undefined ? [] : [code],
    retryAfterMs: undefined,
    isResult: false,
    existingId: undefined,
  }
}
