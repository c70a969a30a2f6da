
import amqp from 'amqplib'
import { quorumQueue, rabbitmq, rabbitmqQueue, topicExchange } from 'effectively-once/rabbitmq'
declare const url: string
const source = rabbitmqQueue(() => amqp.connect(url), 'orders', {
  topology: [topicExchange('events'), quorumQueue('orders', { bindings: [{ exchange: 'events', pattern: 'order.paid' }] })],
})

export {}
