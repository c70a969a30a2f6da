
import { kafka, kafkaTopic } from 'effectively-once/kafka'
import { Kafka } from 'kafkajs'
const broker = kafka(new Kafka({ brokers: ['127.0.0.1:9092'] }), { topic: 'orders' })

export {}
