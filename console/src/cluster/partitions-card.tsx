/** For each partition, a picture of the log of each replica, and what holds its trimming. */
import type { JSX } from 'preact';
import { useState } from 'preact/hooks';
import { counted, formatBytes, formatCount } from '../lib/format.js';
import { Advice } from '../ui/advice.js';
import { Button } from '../ui/controls.js';
import { Badge, Card } from '../ui/layout.js';
import { none } from '../ui/table.js';
import { Text } from '../ui/text.js';
import { nameOf, type Cluster, type Partition, type Replica } from './cluster.js';
import { lsnScale } from './lsn-scale.js';

const marks = [
  { key: 'trim_point', title: 'Trim point', meaning: 'removed from the log' },
  { key: 'archived_lsn', title: 'Archived', meaning: 'in a confirmed snapshot' },
  { key: 'persisted_lsn', title: 'Persisted', meaning: 'flushed in the store' },
  { key: 'applied_lsn', title: 'Applied', meaning: 'readable' },
  { key: 'commit_lsn', title: 'Commit', meaning: 'synced on a majority' },
] as const;

const partitionsStep = 64;

export function PartitionsCard({ cluster }: { readonly cluster: Cluster }): JSX.Element {
  const [shown, setShown] = useState(partitionsStep);
  const { partitions } = cluster;
  const description = 'Each replica’s progress in its partition’s log. Distances are on a logarithmic scale.';
  return (
    <Card title="Partitions" description={description} flush>
      <ul class="lsn-legend row wrap">
        {marks.map(({ key, title, meaning }) => (
          <li key={key} class="row">
            <i class={`lsn-swatch ${key}`} />
            {title} <span class="muted">{meaning}</span>
          </li>
        ))}
      </ul>
      {partitions.slice(0, shown).map((partition) => (
        <PartitionRows key={partition.id} cluster={cluster} partition={partition} />
      ))}
      {partitions.length > shown && (
        <p class="table-note row muted">
          {shown} of {formatCount(partitions.length)}
          <Button small onClick={() => setShown(shown + partitionsStep)}>
            Show more
          </Button>
        </p>
      )}
    </Card>
  );
}

interface PartitionProps {
  readonly cluster: Cluster;
  readonly partition: Partition;
}

function PartitionRows({ cluster, partition }: PartitionProps): JSX.Element {
  const { id, trim } = partition;
  // Those without LSNs come last, because the first row names the columns.
  const isSilent = ({ role }: Replica): number => Number(role === 'unreachable');
  const replicas = partition.replicas.toSorted(
    (one, other) => isSilent(one) - isSilent(other) || one.node_id - other.node_id,
  );
  const placeOf = lsnScale(replicas.flatMap((replica) => marks.map(({ key }) => replica[key] ?? 0)));
  const leader = replicas.find((replica) => replica.node_id === trim.leader_node);
  return (
    <section class="partition" aria-label={`Partition ${id}`}>
      <header>
        <h3>Partition {id}</h3>
        <small class="muted">
          {id === 0 ? 'metadata' : counted(partition.stream_count, 'stream')}
          {leader !== undefined && !isSilent(leader) && `, ${formatBytes(leader.store_bytes)}`}
        </small>
        {leader === undefined && <Badge tone="bad">no leader</Badge>}
      </header>
      <div>
        {replicas.map((replica) => (
          <div key={replica.node_id} class="replica">
            <span class="row">
              <span class="ellipsis">
                <Text value={nameOf(cluster, replica.node_id)} />
              </span>
              <Role replica={replica} leads={replica === leader} />
            </span>
            {replica.role !== 'unreachable' && <Lsns replica={replica} placeOf={placeOf} />}
            <Trouble replica={replica} why={trim.behind.find(({ node }) => node === replica.node_id)?.why} />
          </div>
        ))}
        {trim.held.map(({ kind, reason, action }) => (
          <details key={kind} class="hold">
            <summary>
              <strong>Trimming is held:</strong> <Advice value={reason} />. <span class="hold-more">What to do</span>
            </summary>
            <p>
              <Advice value={action || 'Nothing.'} />
            </p>
          </details>
        ))}
      </div>
    </section>
  );
}

function Role({ replica, leads }: { readonly replica: Replica; readonly leads: boolean }): JSX.Element {
  const { role, learner } = replica;
  if (leads) return <Badge tone="info">leader</Badge>;
  if (role === 'follower') return <small class="muted">{learner ? 'learner' : role}</small>;
  const tone = role === 'unreachable' || role === 'stopped' ? 'bad' : 'warn';
  return <Badge tone={tone}>{role === 'leader' ? 'former leader' : role}</Badge>;
}

function Trouble({
  replica,
  why,
}: {
  readonly replica: Replica;
  readonly why: string | undefined;
}): JSX.Element | null {
  const text = why ?? replica.fault;
  return text === '' ? null : (
    <small class={replica.role === 'unreachable' ? 'muted silent' : 'muted trouble'}>
      <Text value={text} />
    </small>
  );
}

interface LsnsProps {
  readonly replica: Replica;
  readonly placeOf: (lsn: number) => number;
}

function Lsns({ replica, placeOf }: LsnsProps): JSX.Element {
  const known = marks.filter(({ key }) => replica[key] !== undefined);
  return (
    <>
      <div class="lsn-bar" aria-hidden="true">
        {known.toReversed().map(({ key }) => (
          <i key={key} class={key} style={{ width: `${100 * placeOf(replica[key] ?? 0)}%` }} />
        ))}
      </div>
      <dl class="lsns">
        {marks.map(({ key, title }) => (
          <div key={key}>
            <dt>{title}</dt>
            <dd>{replica[key] === undefined ? none : formatCount(replica[key])}</dd>
          </div>
        ))}
      </dl>
    </>
  );
}
