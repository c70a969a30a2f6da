/** .ci/run calls this first. Otherwise an old Java or Maven would only show minutes later, as failed tests of Kafka. */
import { requireJava, requireMaven } from '../versions/java.ts'

requireJava()
requireMaven()
