import { actMutants } from './acts.ts'
import { brokerKitMutants } from './broker-kit.ts'
import { cancelMutants } from './cancel.ts'
import { clientCheckoutMutants } from './client-checkout.ts'
import { comparisonMutants } from './comparison.ts'
import { compensationMutants } from './compensation.ts'
import { consumerMutants } from './consumers.ts'
import { cosmosMutants } from './cosmos.ts'
import { drillResultMutants } from './drill-results.ts'
import { drillServiceMutants } from './drill-services.ts'
import { endingMutants } from './endings.ts'
import { errorMutants } from './errors.ts'
import { exploreMutants } from './explore.ts'
import { exportMutants } from './exports.ts'
import { finishMutants } from './finish.ts'
import { formMutants } from './forms.ts'
import { guardAndReportMutants } from './guard-and-reports.ts'
import { httpMutants } from './http.ts'
import { joinedMutants } from './joined.ts'
import { kafkaMutants } from './kafka.ts'
import { lateMutants } from './late.ts'
import { leasedMutants } from './leased.ts'
import { listenerMutants } from './listeners.ts'
import { longLivedMutants } from './long-lived.ts'
import { messageMutants } from './messages.ts'
import { mongodbMutants } from './mongodb.ts'
import type { Mutant } from './mutant.ts'
import { newServerMutants } from './new-server.ts'
import { operationMutants } from './operation.ts'
import { outputMutants } from './output.ts'
import { postgresJsMutants } from './postgres-js.ts'
import { probeMutants } from './probe.ts'
import { providerMutants } from './provider.ts'
import { refundMutants } from './refunds.ts'
import { refusedMutants } from './refused.ts'
import { repairMutants } from './repairs.ts'
import { rightDefaultMutants } from './right-defaults.ts'
import { schemaMutants } from './schemas.ts'
import { serviceBusMutants } from './service-bus.ts'
import { sqsMutants } from './sqs.ts'
import { standstillMutants } from './standstills.ts'
import { startMutants } from './start.ts'
import { storedDataMutants } from './stored-data.ts'
import { waitMutants } from './waits.ts'
import { webhookMutants } from './webhooks.ts'
import { workerMutants } from './worker.ts'

export const mutants: readonly Mutant[] = [
  ...operationMutants,
  ...clientCheckoutMutants,
  ...leasedMutants,
  ...workerMutants,
  ...newServerMutants,
  ...guardAndReportMutants,
  ...joinedMutants,
  ...startMutants,
  ...schemaMutants,
  ...postgresJsMutants,
  ...messageMutants,
  ...brokerKitMutants,
  ...serviceBusMutants,
  ...kafkaMutants,
  ...cosmosMutants,
  ...consumerMutants,
  ...listenerMutants,
  ...sqsMutants,
  ...httpMutants,
  ...webhookMutants,
  ...formMutants,
  ...finishMutants,
  ...providerMutants,
  ...compensationMutants,
  ...cancelMutants,
  ...rightDefaultMutants,
  ...endingMutants,
  ...waitMutants,
  ...outputMutants,
  ...refundMutants,
  ...longLivedMutants,
  ...refusedMutants,
  ...exportMutants,
  ...comparisonMutants,
  ...errorMutants,
  ...actMutants,
  ...repairMutants,
  ...standstillMutants,
  ...lateMutants,
  ...storedDataMutants,
  ...mongodbMutants,
  ...drillResultMutants,
  ...drillServiceMutants,
  ...probeMutants,
  ...exploreMutants,
]
