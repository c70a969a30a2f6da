import org.apache.kafka.clients.producer.*;
import org.apache.kafka.common.serialization.ByteArraySerializer;

/**
 * Arguments: the broker, a topic of one partition, another topic, and keys.
 *
 * Writes overlapping transactions to the first topic; of their records only 0 to 3 are committed. Sends each key to the other
 * topic, and prints its partition.
 */
void main(String[] args) throws Exception {
  String topic = args[1];
  try (var first = producer(args[0], topic + "-1"); var second = producer(args[0], topic + "-2");
      var plain = producer(args[0], null)) {
    send(plain, topic, null, 0);

    // The transaction that starts first is aborted last.
    first.beginTransaction();
    send(first, topic, null, 100);
    second.beginTransaction();
    send(second, topic, null, 101);
    send(plain, topic, null, 1);
    second.abortTransaction();
    second.beginTransaction();
    send(second, topic, null, 2);
    first.abortTransaction();
    second.commitTransaction();

    // The integer 0 as a key has the bytes of the marker of an abort.
    first.beginTransaction();
    send(first, topic, new byte[4], 102);
    send(first, topic, null, 103);
    first.abortTransaction();

    first.beginTransaction();
    send(first, topic, new byte[4], 3);
    first.commitTransaction();

    first.beginTransaction();
    send(first, topic, null, 104);
    first.abortTransaction();

    for (int at = 3; at < args.length; at++) {
      byte[] key = HexFormat.of().parseHex(args[at]);
      IO.println("partition " + send(plain, args[2], key, at).partition());
    }
  }
}

RecordMetadata send(Producer<byte[], byte[]> producer, String topic, byte[] key, int n) throws Exception {
  var record = new ProducerRecord<>(topic, key, ("{\"n\":" + n + "}").getBytes());
  record.headers().add("id", ("record-" + n).getBytes());
  return producer.send(record).get();
}

Producer<byte[], byte[]> producer(String broker, String transactionalId) {
  Map<String, Object> config = new HashMap<>(Map.of("bootstrap.servers", broker, "linger.ms", 0, "compression.type", "gzip"));
  if (transactionalId != null) config.put("transactional.id", transactionalId);
  var producer = new KafkaProducer<>(config, new ByteArraySerializer(), new ByteArraySerializer());
  if (transactionalId != null) producer.initTransactions();
  return producer;
}
