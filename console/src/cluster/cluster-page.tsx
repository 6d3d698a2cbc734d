import './cluster.css';
import type { JSX } from 'preact';
import { api } from '../lib/api.js';
import { formatBytes, formatCount, formatDuration } from '../lib/format.js';
import { sumOf } from '../lib/sum.js';
import { useLoad } from '../lib/use-load.js';
import { Advice } from '../ui/advice.js';
import { Badge, Card, Page, Stat } from '../ui/layout.js';
import { Denied } from '../ui/denied.js';
import { Await, Notice, type Tone } from '../ui/states.js';
import { none, Table, type Column } from '../ui/table.js';
import { Text } from '../ui/text.js';
import { nameOf, type Cluster, type Finding, type Node, type Partition } from './cluster.js';
import { GrowthCards } from './growth-cards.js';
import { OwnersCard } from './owners-card.js';
import { PartitionsCard } from './partitions-card.js';

export function ClusterPage(): JSX.Element {
  const loaded = useLoad((signal) => api<Cluster>('/v1/cluster', { signal }), [], { refreshMs: 2000 });
  const { data, error } = loaded;
  if (error?.status === 403) return <Denied title="This token may not see the cluster" error={error} />;
  const description = data && <Text value={`${data.cluster_id}, as ${nameOf(data, data.answered_by)} sees it`} />;
  return (
    <Page title="Cluster" description={description}>
      <Await loaded={loaded}>
        {(cluster) => (
          <div class={error === undefined ? 'cluster' : 'cluster stale'}>
            {error === undefined && <Findings findings={cluster.findings} />}
            <OwnersCard />
            <Totals cluster={cluster} />
            <Card title="Nodes" flush>
              <Table label="Nodes" items={cluster.nodes} columns={nodeColumns(cluster)} />
            </Card>
            <GrowthCards />
            <PartitionsCard cluster={cluster} />
          </div>
        )}
      </Await>
    </Page>
  );
}

const tones: Readonly<Record<string, Tone>> = { blocked: 'bad', degraded: 'warn' };

function Findings({ findings }: { readonly findings: readonly Finding[] }): JSX.Element {
  return (
    <div class="stack">
      {findings.every(({ severity }) => severity === 'note') && <Notice tone="good">The cluster is healthy.</Notice>}
      {findings.map(({ severity, what, action }, at) => (
        <Notice key={at} tone={tones[severity] ?? 'info'}>
          <p class="finding">
            <Advice value={what} />
          </p>
          <Advice value={action} />
        </Notice>
      ))}
    </div>
  );
}

const answers = (node: Node): boolean => node.started_unix_ms > 0;
const isLed = ({ trim }: Partition): boolean => trim.leader_node !== undefined;

function Totals({ cluster: { nodes, partitions } }: { readonly cluster: Cluster }): JSX.Element {
  // As in the configuration and in `logboom cluster status`, the metadata partition is not counted.
  const ofStreams = partitions.filter(({ id }) => id !== 0);
  const metadata = partitions.some((partition) => partition.id === 0 && isLed(partition)) ? 'has one too' : 'has none';
  const replicas = partitions.flatMap((partition) => partition.replicas);
  const well = replicas.filter(({ role, fault }) => fault === '' && role !== 'stopped');
  const share = (some: readonly unknown[], all: readonly unknown[]): string =>
    `${formatCount(some.length)} of ${formatCount(all.length)}`;
  return (
    <div class="stats">
      <Stat label="Reachable nodes" value={share(nodes.filter(answers), nodes)} />
      <Stat
        label="Partitions with a leader"
        value={share(ofStreams.filter(isLed), ofStreams)}
        note={`The metadata ${metadata}`}
      />
      <Stat label="Healthy replicas" value={share(well, replicas)} />
      <Stat label="Stored, all replicas" value={formatBytes(sumOf(replicas, (replica) => replica.store_bytes))} />
    </div>
  );
}

function nodeColumns({ partitions, membership }: Cluster): Column<Node>[] {
  const reported = (title: string, text: (node: Node) => string): Column<Node> => ({
    title,
    class: 'number wide-only',
    cell: (node) => (answers(node) ? <Text value={text(node)} /> : none),
  });
  const share = (title: string, field: 'append_share' | 'byte_share'): Column<Node> => ({
    title,
    class: 'number wide-only',
    cell: ({ load }) => (load ? `${Math.round(100 * load[field])}%` : none),
  });
  const stateOf = (node: Node): JSX.Element => {
    if (!answers(node)) return <Badge tone="bad">unreachable</Badge>;
    if (node.state !== 'ok') return <Badge tone="bad">refuses appends</Badge>;
    const member = membership?.members.find(({ id }) => id === node.id);
    if (member?.state !== 'draining') return <Badge tone="good">ok</Badge>;
    return member.replicas > 0 ? <Badge tone="warn">draining</Badge> : <Badge>drained</Badge>;
  };
  return [
    {
      title: 'Node',
      cell: ({ name, advertised_addresses: addresses }) => (
        <>
          <Text value={name} />
          <small>
            <Text value={addresses[0] ?? ''} />
          </small>
        </>
      ),
    },
    { title: 'State', cell: stateOf },
    { title: 'Zone', class: 'wide-only', cell: ({ zone }) => <Text value={zone} /> },
    {
      title: 'Leads',
      class: 'number',
      cell: ({ id }) => partitions.filter((each) => each.id !== 0 && each.trim.leader_node === id).length,
    },
    {
      title: 'Replicas',
      class: 'number',
      cell: ({ id }) =>
        partitions.filter((each) => each.id !== 0 && each.replicas.some((one) => one.node_id === id)).length,
    },
    share('Appends', 'append_share'),
    share('Bytes', 'byte_share'),
    reported('Disk free', (node) => formatBytes(node.disk_free_bytes)),
    {
      title: 'Full in',
      class: 'number wide-only',
      cell: ({ disk_forecast: forecast }) => (forecast ? formatDuration(forecast.full_in_ms) : none),
    },
    reported('WAL', (node) => formatBytes(node.wal_bytes)),
    reported('Memory', (node) => formatBytes(node.memory_rss_bytes)),
    reported('Up for', (node) => formatDuration((node.clock_unix_ms || Date.now()) - node.started_unix_ms)),
    reported('Version', (node) => node.version),
  ];
}
