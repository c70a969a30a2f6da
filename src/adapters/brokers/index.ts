/**
 * For any broker: the kit from which an adapter is built (docs/reference/extend.md), and brokers that wrap others.
 *
 * @module
 */

export { asCloudEvents, type CloudEventsOptions } from './cloud-events.ts'
export { batchPublisher, type Encoded, type Sender } from './kit/batch-publisher.ts'
export { reasonOf } from './kit/error-text.ts'
export { deliveryOf, headersOf, headerText, type Native } from './kit/headers.ts'
export { pullSubscription, type Received, type Receiver } from './kit/pull-subscription.ts'
export { type Connector, Link, type LinkListener, type Open, type Session } from './kit/reconnecting-link.ts'
export { Held } from './kit/unsettled-deliveries.ts'
export { routeByTopic } from './route-by-topic.ts'
