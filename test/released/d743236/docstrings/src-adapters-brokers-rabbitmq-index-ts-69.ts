
import amqp from 'amqplib'
import { quorumQueue, rabbitmq, rabbitmqQueue, topicExchange } from 'effectively-once/rabbitmq'
declare const url: string
const broker = rabbitmq(() => amqp.connect(url), { exchange: 'events', topology: [topicExchange('events')] })

export {}
