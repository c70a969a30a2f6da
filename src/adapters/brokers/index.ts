/**
 * For any broker: the kit from which an adapter is built (docs/extend/broker.md), and brokers that wrap others.
 *
 * @module
 */

export { asCloudEvents, type CloudEventsOptions } from './cloud-events.ts'
export { deliveryOf, headersOf, headerText, type Native } from './kit/headers.ts'
export { Held } from './kit/held.ts'
export { type Connector, Link, type LinkListener, type Open, type Session } from './kit/link.ts'
export { batchPublisher, type Encoded, type Sender } from './kit/publisher.ts'
export { reasonOf } from './kit/reason.ts'
export { pullSubscription, type Received, type Receiver } from './kit/subscription.ts'
export { routeByTopic } from './route-by-topic.ts'
