// docs/reference/metrics.md, from the names and help texts in the sources.
import { readFile, readdir } from 'node:fs/promises';
import path from 'node:path';

interface Metric {
  readonly name: string;
  readonly kind: string;
  readonly help: string;
}

const text = String.raw`'((?:[^'\\]|\\.)*)'|"((?:[^"\\]|\\.)*)"`;
/** `metrics.counter('name', 'help', ...)`, and the options of prom-client. */
const patterns = [
  new RegExp(String.raw`\b(counter|gauge|histogram)\(\s*'(logboom_\w+)',\s*(?:${text})`, 'g'),
  new RegExp(String.raw`new (Counter|Gauge|Histogram)\(\{\s*name: '(logboom_\w+)',\s*help: (?:${text})`, 'g'),
];

const components: readonly (readonly [prefix: string, title: string])[] = [
  ['logboom_append_', 'Appends'],
  ['logboom_ingest_', 'Ingest'],
  ['logboom_read_', 'Reads'],
  ['logboom_tail', 'Tails'],
  ['logboom_group', 'Consumer groups'],
  ['logboom_kafka_', 'Kafka listener'],
  ['logboom_export_', 'Exports'],
  ['logboom_query_', 'Queries'],
  ['logboom_sql_', 'SQL'],
  ['logboom_postgres_', 'PostgreSQL listener'],
  ['logboom_index_', 'Search index'],
  ['logboom_grpc_', 'gRPC'],
  ['logboom_partition_', 'Partitions'],
  ['logboom_state_comparisons_', 'Consistency checks'],
  ['logboom_snapshot', 'Snapshots'],
  ['logboom_bootstrap', 'Snapshot installation'],
  ['logboom_sealing_', 'Sealing'],
  ['logboom_retention_', 'Retention'],
  ['logboom_link_', 'Peer connections'],
  ['logboom_wal_', 'Write-ahead log'],
  ['logboom_state_store_', 'State stores'],
  ['logboom_disk_', 'Disk'],
  ['logboom_security_', 'Security'],
  ['logboom_agent_', 'Agent'],
  ['logboom_operator_', 'Operator'],
  ['logboom_', 'Process'],
];

const introduction = `# Metrics

<!-- Made by scripts/generate-docs.ts from the sources; do not edit. -->

A node serves these metrics and the usual \`process_\` and \`nodejs_\` metrics at \`/metrics\`, in the Prometheus text format,
on \`httpPort\` (by default the gRPC port + 1).

- A metric appears once it has a value. Its name includes its unit. An LSN is a position in a partition's Raft log.
- \`logboom_partition_lsn{kind="persisted"}\` is a replica's persisted LSN. After a power loss, the entries between it and
  the applied LSN are replayed.
- The gauges of a quiesced partition are up to thirty seconds old. A replica's series are removed when it leaves the node.
- Event loop delay (\`nodejs_eventloop_lag_*\`) is sampled every 100 ms, and its values include these 100 ms.
- The three \`nodejs_active_*_total\` metrics behave like gauges. They are \`untyped\` because of their suffix.

The same port serves health checks. \`/healthz\` reports liveness: it returns 503 if a partition has entries to apply and has
applied none for 30 s. \`/readyz\` reports readiness, with reasons. \`grpc.health.v1.Health\` follows \`/readyz\`.

Those of the section "Agent" come from [an agent](../send/agent.md#status-and-metrics), and those of "Operator" from
[the operator](../operate/kubernetes-pipelines.md#the-operator), not from a node. [alerts.md](../operate/alerts.md) has alert rules and a dashboard.
`;

export async function metricsPage(sourceDirectory: string): Promise<string> {
  const metrics = new Map<string, Metric>();
  for (const file of (await readdir(sourceDirectory, { recursive: true })).toSorted()) {
    if (!file.endsWith('.ts')) continue;
    const source = await readFile(path.join(sourceDirectory, file), 'utf8');
    let found = 0;
    for (const pattern of patterns) {
      for (const [, kind = '', name = '', single, double] of source.matchAll(pattern)) {
        const help = (single ?? double ?? '').replaceAll(/\\(.)/g, '$1');
        metrics.set(name, { name, kind: kind.toLowerCase(), help });
        found++;
      }
    }
    const literals = source.match(/'logboom_\w+'/g)?.length ?? 0;
    if (found !== literals)
      throw new Error(`${file}: ${literals} names of metrics, ${found} definitions were understood`);
  }
  const rest = [...metrics.values()].toSorted((left, right) => (left.name < right.name ? -1 : 1));
  const sections = components.map(([prefix, title]) => {
    const own = rest.filter(({ name }) => name.startsWith(prefix));
    for (const metric of own) rest.splice(rest.indexOf(metric), 1);
    const rows = own.map(({ name, kind, help }) => `| \`${name}\` | ${kind} | ${help} |`);
    return [`## ${title}`, '', '| metric | kind | meaning |', '| --- | --- | --- |', ...rows].join('\n');
  });
  return `${introduction}\n${sections.join('\n\n')}\n`;
}
