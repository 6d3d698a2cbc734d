// The load of bench/kafka/main.ts, with Kafka's own client. It reads a command from each line of its input and answers each with a
// line of "records nanoseconds". It runs on between commands, so that it is compiled by the time it is measured.
import java.io.*;
import java.nio.file.*;
import java.time.Duration;
import java.util.*;
import java.util.concurrent.atomic.*;
import java.util.stream.*;
import org.apache.kafka.clients.admin.*;
import org.apache.kafka.clients.consumer.*;
import org.apache.kafka.clients.producer.*;
import org.apache.kafka.common.*;
import org.apache.kafka.common.serialization.*;

public class Load {
  static final int recordBytes = 1024;
  static String brokers;
  static byte[] text;
  static int partitions;

  public static void main(String[] args) throws Exception {
    brokers = args[0];
    text = Files.readAllBytes(Path.of(args[1]));
    partitions = Integer.parseInt(args[2]);
    var input = new BufferedReader(new InputStreamReader(System.in));
    for (String line; (line = input.readLine()) != null; ) {
      String[] words = line.split(" ");
      switch (words[0]) {
        case "create" -> create(words[1]);
        case "produce" -> produce(words[1], Integer.parseInt(words[2]), words[3], words[4]);
        case "fetch" -> fetch(words[1], Integer.parseInt(words[2]));
        default -> throw new IllegalArgumentException(line);
      }
    }
  }

  static Map<String, Object> settings() {
    return new HashMap<>(Map.of("bootstrap.servers", brokers, "enable.metrics.push", "false"));
  }

  static void create(String topic) throws Exception {
    try (var admin = Admin.create(settings())) {
      // Brokers register some time after they have begun to listen.
      while (admin.describeCluster().nodes().get().size() < 3) Thread.sleep(200);
      admin.createTopics(List.of(new NewTopic(topic, partitions, (short) 3))).all().get();
    }
    System.out.println("0 0");
  }

  static void produce(String topic, int count, String codec, String batchBytes) throws Exception {
    var settings = settings();
    // Idempotence and acks=all are the defaults.
    settings.putAll(Map.of("compression.type", codec, "batch.size", batchBytes, "linger.ms", "5"));
    var stored = new AtomicInteger();
    var failure = new AtomicReference<Exception>();
    try (var producer = new KafkaProducer<>(settings, new ByteArraySerializer(), new ByteArraySerializer())) {
      producer.partitionsFor(topic);
      long started = System.nanoTime();
      for (int index = 0; index < count; index++) {
        int at = (int) ((long) index * recordBytes % (text.length - recordBytes));
        var record = new ProducerRecord<byte[], byte[]>(topic, Arrays.copyOfRange(text, at, at + recordBytes));
        producer.send(record, (metadata, error) -> {
          if (error == null) stored.incrementAndGet();
          else failure.set(error);
        });
      }
      producer.flush();
      if (failure.get() != null) throw failure.get();
      System.out.println(stored.get() + " " + (System.nanoTime() - started));
    }
  }

  static void fetch(String topic, int count) {
    try (var consumer = new KafkaConsumer<>(settings(), new ByteArrayDeserializer(), new ByteArrayDeserializer())) {
      var all = IntStream.range(0, partitions).mapToObj(partition -> new TopicPartition(topic, partition)).toList();
      long held = consumer.endOffsets(all).values().stream().mapToLong(Long::longValue).sum();
      if (held != count) throw new IllegalStateException(count + " records were sent, and " + held + " are stored");
      consumer.assign(all);
      for (var partition : all) consumer.seek(partition, 0);
      long started = System.nanoTime();
      int read = 0;
      while (read < count) {
        var records = consumer.poll(Duration.ofSeconds(60));
        if (records.isEmpty()) throw new IllegalStateException("no record came after " + read);
        for (var record : records) {
          if (record.value().length != recordBytes) throw new IllegalStateException("a record has another size");
          read++;
        }
      }
      System.out.println(read + " " + (System.nanoTime() - started));
    }
  }
}
