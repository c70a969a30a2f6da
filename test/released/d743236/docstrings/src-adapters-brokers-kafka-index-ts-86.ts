
import { kafka, kafkaTopic } from 'effectively-once/kafka'
import { Kafka } from 'kafkajs'
const source = kafkaTopic(new Kafka({ brokers: ['127.0.0.1:9092'] }), 'orders', { group: 'billing' })

export {}
