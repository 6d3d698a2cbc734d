/** Consumer groups with their lag, and the shards of one. */
import type { JSX } from 'preact';
import { useState } from 'preact/hooks';
import { api } from '../lib/api.js';
import { counted, formatBytes, formatCount } from '../lib/format.js';
import { hrefOf, navigate, useRoute } from '../lib/router.js';
import { useLoad } from '../lib/use-load.js';
import { Button, Dialog } from '../ui/controls.js';
import { Card } from '../ui/layout.js';
import { Await, Notice } from '../ui/states.js';
import { none, Table, type Column } from '../ui/table.js';
import { Text, visible } from '../ui/text.js';
import { Lag, type Lagging } from './lag.js';

interface Group extends Lagging {
  readonly name: string;
  readonly protocol: 'none' | 'native' | 'kafka';
  readonly member_count: number;
  readonly topics: readonly string[];
}

interface GroupShard extends Lagging {
  readonly topic: string;
  readonly shard: number;
  readonly checkpoint?: { readonly next_seq: number };
  readonly member_id: string;
  readonly end_seq: number;
  readonly lost_records: number;
  readonly error: string;
}

interface GroupDetails {
  readonly members: readonly { readonly member_id: string; readonly client_id: string }[];
  readonly shards: readonly GroupShard[];
  readonly holds: readonly { readonly topic: string; readonly bytes: number }[];
}

/** Lag costs the node a call for each shard. */
const refreshMs = 5000;

export function GroupsCard({ topic }: { readonly topic?: string }): JSX.Element {
  const route = useRoute();
  const chosen = route.params.get('group');
  const hrefWith = (group?: string): string => hrefOf(route.segments, { ...Object.fromEntries(route.params), group });
  const [pageToken, setPageToken] = useState('');
  const params = { topic, with_lag: true, page_token: pageToken };
  const loaded = useLoad(
    (signal) => api<{ groups: Group[]; next_page_token: string }>('/v1/groups', { params, signal }),
    [params],
    { refreshMs },
  );
  const next = loaded.data?.next_page_token ?? '';
  const columns: Column<Group>[] = [
    {
      title: 'Group',
      cell: ({ name }) => (
        <a href={hrefWith(name)}>
          <Text value={name} />
        </a>
      ),
    },
    { title: 'Topics', class: 'wide-only', cell: ({ topics }) => <Text value={topics.join(', ')} max={200} /> },
    {
      title: 'Members',
      cell: ({ member_count: count, protocol }) =>
        count === 0 ? <span class="muted">none</span> : `${count}${protocol === 'kafka' ? ', over Kafka' : ''}`,
    },
    { title: 'Lag', class: 'number', cell: (group) => <Lag of={group} /> },
  ];
  const pager = next + pageToken !== '' && (
    <Button small onClick={() => setPageToken(next)}>
      {next === '' ? 'First page' : 'Next page'}
    </Button>
  );
  const empty = (
    <>
      No groups. Start one with <code>logboom consume TOPIC --group NAME</code>, or with a Kafka consumer.
    </>
  );
  return (
    <>
      <Card title="Consumer groups" actions={pager} flush>
        <Await loaded={loaded}>
          {({ groups }) => <Table label="Consumer groups" items={groups} columns={columns} empty={empty} />}
        </Await>
      </Card>
      {chosen !== null && <GroupDialog name={chosen} onClose={() => navigate(hrefWith())} />}
    </>
  );
}

function GroupDialog({ name, onClose }: { readonly name: string; readonly onClose: () => void }): JSX.Element {
  const path = `/v1/groups/${encodeURIComponent(name)}`;
  const loaded = useLoad((signal) => api<GroupDetails>(path, { signal }), [path], { refreshMs });
  return (
    <Dialog title={`Group ${visible(name)}`} wide onClose={onClose}>
      <Await loaded={loaded}>
        {(group) => (
          <>
            {group.holds.map(({ topic, bytes }) => (
              <Notice key={topic} tone="info">
                Retention keeps up to {formatBytes(bytes)} of each shard of <Text value={topic} /> until the group has
                processed them.
              </Notice>
            ))}
            <div class="card scroll-x">
              <Table
                label="Shards of the group"
                items={group.shards}
                columns={shardColumns(group)}
                empty="No shards."
              />
            </div>
          </>
        )}
      </Await>
    </Dialog>
  );
}

const shardColumns = ({ members }: GroupDetails): Column<GroupShard>[] => [
  {
    title: 'Shard',
    cell: ({ topic, shard, error, lost_records: lost }) => (
      <>
        <Text value={topic} /> <span class="muted">#{shard}</span>
        {lost > 0 && <small class="bad">retention deleted {counted(lost, 'record')} before they were processed</small>}
        {error !== '' && (
          <small class="bad">
            <Text value={error} />
          </small>
        )}
      </>
    ),
  },
  {
    title: 'Member',
    cell: ({ member_id: id }) =>
      id === '' ? none : <Text value={members.find((member) => member.member_id === id)?.client_id || id} />,
  },
  {
    title: 'Checkpoint',
    class: 'number wide-only',
    cell: ({ checkpoint }) => (checkpoint === undefined ? none : formatCount(checkpoint.next_seq)),
  },
  {
    title: 'End',
    class: 'number wide-only',
    cell: (shard) => (shard.error === '' ? formatCount(shard.end_seq) : none),
  },
  { title: 'Lag', class: 'number', cell: (shard) => <Lag of={shard.error === '' ? shard : {}} /> },
];
