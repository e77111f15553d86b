import java.nio.charset.StandardCharsets;
import java.time.Duration;
import java.util.*;
import org.apache.kafka.clients.admin.*;
import org.apache.kafka.clients.consumer.*;
import org.apache.kafka.clients.producer.*;
import org.apache.kafka.common.TopicPartition;
import org.apache.kafka.common.header.Header;
import org.apache.kafka.common.serialization.*;

/**
 * Writes records with Kafka's Java client, waits until they have been copied to a second topic, and compares the two. Then it waits for
 * the lag that the test leaves. Arguments: brokers, first topic (and its group), second topic, records, lag.
 */
public class Peer {
    public static void main(String[] args) throws Exception {
        Map<String, Object> config = new HashMap<>(Map.of("bootstrap.servers", args[0]));
        int count = Integer.parseInt(args[3]);
        List<String> sent = new ArrayList<>();
        Random random = new Random(1);
        try (var producer = new KafkaProducer<>(config, new ByteArraySerializer(), new ByteArraySerializer())) {
            for (int i = 0; i < count; i++) {
                byte[] key = i % 2 == 0 ? ("Kunde-\u00e9-" + i).getBytes(StandardCharsets.UTF_8) : bytes(random, i % 23);
                var record = new ProducerRecord<>(args[1], i == 4 ? null : key, i % 10 == 0 ? null : bytes(random, i % 7));
                record.headers().add("binary", bytes(random, 8)).add("empty", new byte[0]).add("null", null)
                    .add("repeated", "1".getBytes()).add("repeated", null).add("repeated", new byte[] {-1}).add("text", " a\r\nb ".getBytes());
                int partition = producer.send(record).get().partition();
                sent.add(describe(partition, record.key(), record.value(), record.headers()));
            }
        }
        List<String> copied = new ArrayList<>();
        var reading = new HashMap<>(config);
        reading.putAll(Map.of("isolation.level", "read_committed", "auto.offset.reset", "earliest"));
        try (var consumer = new KafkaConsumer<>(reading, new ByteArrayDeserializer(), new ByteArrayDeserializer())) {
            consumer.assign(consumer.partitionsFor(args[2]).stream().map(p -> new TopicPartition(p.topic(), p.partition())).toList());
            while (copied.size() < count) {
                consumer.poll(Duration.ofMillis(100)).forEach(r -> copied.add(describe(r.partition(), r.key(), r.value(), r.headers())));
            }
        }
        for (String record : sent) {
            if (!copied.remove(record)) {
                System.out.println("missing: " + record);
            }
        }
        copied.forEach(record -> System.out.println("unexpected: " + record));

        try (var admin = Admin.create(config)) {
            long lag, want = Long.parseLong(args[4]), limit = System.nanoTime() + 60_000_000_000L;
            do {
                Thread.sleep(100);
                lag = 0;
                for (var commit : admin.listConsumerGroupOffsets(args[1]).partitionsToOffsetAndMetadata().get().entrySet()) {
                    var end = admin.listOffsets(Map.of(commit.getKey(), OffsetSpec.latest())).partitionResult(commit.getKey()).get();
                    lag += end.offset() - commit.getValue().offset();
                }
            } while (lag != want && System.nanoTime() < limit);
            System.out.println("lag " + lag);
        }
    }

    static byte[] bytes(Random random, int n) {
        byte[] bytes = new byte[n];
        random.nextBytes(bytes);
        return bytes;
    }

    static String describe(int partition, byte[] key, byte[] value, Iterable<Header> headers) {
        var text = new StringBuilder((key == null ? "any" : partition) + " " + Arrays.toString(key) + " " + Arrays.toString(value));
        for (Header header : headers) {
            if (!header.key().startsWith("Understudy-")) {
                text.append(" " + header.key() + "=" + Arrays.toString(header.value()));
            }
        }
        return text.toString();
    }
}
