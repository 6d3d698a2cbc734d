import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.Comparator;
import java.util.Optional;
import org.apache.flink.configuration.Configuration;
import org.apache.flink.table.api.TableEnvironment;

/**
 * Reads JSON records from the topic `events`, joins each with the team that owns its service, and writes the topic
 * `team-events`. Started again, it goes on from its last checkpoint. docs/send/kafka.md shows how to run it.
 *
 * <p>Arguments: BROKERS SERVICES_CSV CHECKPOINT_DIRECTORY
 */
public class AddTeams {
  public static void main(String[] args) throws Exception {
    var brokers = args[0];
    var services = Path.of(args[1]).toAbsolutePath();
    var checkpoints = Files.createDirectories(Path.of(args[2]).toAbsolutePath());

    var settings = new Configuration();
    settings.setString("parallelism.default", "2");
    settings.setString("execution.checkpointing.interval", "2 s");
    settings.setString("execution.checkpointing.dir", checkpoints.toUri().toString());
    settings.setString("execution.checkpointing.externalized-checkpoint-retention", "RETAIN_ON_CANCELLATION");
    lastCheckpoint(checkpoints).ifPresent(last -> settings.setString("execution.state-recovery.path", last.toString()));
    // Flink runs inside this process, and would otherwise listen on all addresses.
    for (var key : new String[] {"rest.address", "rest.bind-address", "jobmanager.bind-host", "taskmanager.bind-host",
        "taskmanager.host"}) {
      settings.setString(key, "127.0.0.1");
    }
    var tables = TableEnvironment.create(settings);

    var kafka = """
        'connector' = 'kafka',
        'format' = 'json',
        'properties.bootstrap.servers' = '%s',
        'properties.enable.metrics.push' = 'false'
        """.formatted(brokers);
    // The group only shows the job's progress to `logboom group describe`. Flink resumes from its own checkpoint.
    tables.executeSql("""
        CREATE TABLE events (service STRING, message STRING, shard INT METADATA FROM 'partition') WITH (
          %s,
          'topic' = 'events',
          'properties.group.id' = 'add-teams',
          'scan.startup.mode' = 'earliest-offset',
          'scan.topic-partition-discovery.interval' = '5 s'
        )""".formatted(kafka));
    tables.executeSql("""
        CREATE TABLE services (service STRING, team STRING) WITH (
          'connector' = 'filesystem', 'format' = 'csv', 'path' = '%s'
        )""".formatted(services.toUri()));
    // 'exactly-once' would need Kafka's transactions.
    tables.executeSql("""
        CREATE TABLE team_events (team STRING, service STRING, message STRING, shard INT) WITH (
          %s,
          'topic' = 'team-events',
          'sink.delivery-guarantee' = 'at-least-once'
        )""".formatted(kafka));
    // The join keeps an event only for as long as the table may take to load, and the table forever.
    tables.executeSql("""
        INSERT INTO team_events
        SELECT /*+ STATE_TTL('events' = '10min') */ team, events.service, message, shard
        FROM events JOIN services ON events.service = services.service""").await();
  }

  /** Checkpoints are JOB/chk-NUMBER, and complete when they have a _metadata. The numbers go on across restarts. */
  static Optional<Path> lastCheckpoint(Path directory) throws IOException {
    try (var files = Files.find(directory, 3, (file, attributes) -> file.endsWith("_metadata"))) {
      return files.map(Path::getParent)
          .max(Comparator.comparingLong(each -> Long.parseLong(each.getFileName().toString().substring(4))));
    }
  }
}
