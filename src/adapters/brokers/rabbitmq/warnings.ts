/**
 * Warnings: the next step for a reason that RabbitMQ, amqplib or this adapter has given.
 *
 * @module
 */

/** The first match counts. */
const STEPS: readonly (readonly [RegExp, string])[] = [
  [/Login was refused|Handshake terminated by server: 403/, 'Check the user and the password in the AMQP URL'],
  [
    // amqplib drops the broker's words when it refuses a virtual host.
    /Expected ConnectionOpenOk|NOT.ALLOWED.*vhost/,
    'Check that the virtual host of the AMQP URL exists (`rabbitmqctl list_vhosts`) and that the user has permissions on it',
  ],
  [
    /access to topic/,
    'Let the user write this topic: `rabbitmqctl set_topic_permissions -p VHOST USER EXCHANGE ".*" ".*"`, or narrower patterns for write and read',
  ],
  [
    /ACCESS.REFUSED.*access to/,
    'Give the user that permission: `rabbitmqctl set_permissions -p VHOST USER ".*" ".*" ".*"`, or narrower patterns for configure, write and read',
  ],
  [/no exchange '/, 'Check the name of the exchange, or declare it with topology: [topicExchange(name)]'],
  [/no queue '/, 'Check the name of the queue, or declare it with topology: [quorumQueue(name)]'],
  [/inequivalent arg/, 'Make topology match the existing queue or exchange, or leave that one out of topology'],
  [
    /cancelled the consumer/,
    'Check the log of the broker: a handler took longer than consumer_timeout, or the queue was deleted with its messages',
  ],
  [/blocks publishing.*disk/, 'Free disk space on the broker; `rabbitmqctl status` shows its alarms'],
  [/blocks publishing/, 'Free memory on the broker; `rabbitmqctl status` shows its alarms'],
  [/^nacked/, 'Start the consumers of the full queue, or raise its limit; `rabbitmqctl list_queues` shows the lengths'],
  [/larger than configured max size/, 'Send smaller messages, or raise max_message_size of the broker'],
  [/delivery acknowledgement .* timed out/, 'Keep handlers shorter, or raise consumer_timeout of the broker'],
  [
    /closed during the handshake/,
    'Check that the broker runs and whether its port needs amqps://. RabbitMQ 4.1 and later need amqplib 0.10.7 or later, or ?frameMax=131072 in the AMQP URL',
  ],
  [
    /^no connection within/,
    'Check that the broker runs. If connect has several addresses, let each call begin with another one, because one may accept and stay silent',
  ],
  [/Invalid URL|as the protocol/, 'Check the AMQP URL: it starts with amqp:// or amqps://'],
  [/certificate|SSL routines/, 'Check that the port speaks TLS, and the certificates given to amqp.connect'],
]

export function advise(reason: string): string | undefined {
  return STEPS.find(([pattern]) => pattern.test(reason))?.[1]
}
