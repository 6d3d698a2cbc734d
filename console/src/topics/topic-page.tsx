import type { JSX } from 'preact';
import { useMemo } from 'preact/hooks';
import { api } from '../lib/api.js';
import { formatAgo, formatBytes, formatCount } from '../lib/format.js';
import { hrefOf } from '../lib/router.js';
import { useLoad } from '../lib/use-load.js';
import { Icon } from '../ui/icon.js';
import { Card, Page, Stat } from '../ui/layout.js';
import { Await } from '../ui/states.js';
import { none, Table, type Column } from '../ui/table.js';
import { Text } from '../ui/text.js';
import { CostStats } from './cost-stats.js';
import { ExportsCard } from './exports-card.js';
import { GroupsCard } from './groups-card.js';
import { Rate } from './rate.js';
import { RetentionButton } from './retention-dialog.js';
import {
  bytesOf,
  diskBytesOf,
  formatRate,
  isTiered,
  localLimitsOf,
  pathOf,
  Rates,
  recordsOf,
  refreshMs,
  remoteBytesOf,
  retentionOf,
  type Shard,
  type Topic,
} from './topics.js';

export function TopicPage({ name }: { readonly name: string }): JSX.Element {
  const rates = useMemo(() => new Rates(), []);
  const load = async (signal: AbortSignal): Promise<Topic> => {
    const topic = await api<Topic>(pathOf(name), { signal });
    rates.add([topic]);
    return topic;
  };
  const loaded = useLoad(load, [name], { refreshMs });
  const title = (
    <>
      <a href={hrefOf(['topics'])}>Topics</a> <span class="faint">/</span> <Text value={name} />
    </>
  );
  const actions = loaded.data !== undefined && (
    <>
      <RetentionButton topic={loaded.data} onChanged={loaded.reload} />
      <a class="button primary" href={hrefOf(['explore'], { topic: name, from: 'all' })}>
        <Icon name="search" />
        Explore
      </a>
    </>
  );
  return (
    <Page title={title} actions={actions}>
      <Await loaded={loaded}>
        {(topic) => (
          <>
            <div class="stats">
              <Stat label="Records" value={formatCount(recordsOf(topic.shards))} />
              <Stat label="Stored, compressed" value={formatBytes(bytesOf(topic.shards))} />
              <Stat label="Rate" value={formatRate(rates.of(topic.shards))} />
              {topic.config.rate_limit !== undefined && (
                <Stat label="Rate limit" value={`${formatBytes(topic.config.rate_limit)}/s`} />
              )}
              <Stat label="Retention" value={retentionOf(topic)} />
            </div>
            <CostStats topic={topic} />
            {isTiered(topic) && (
              <div class="stats">
                <Stat label="On disk" value={formatBytes(diskBytesOf(topic.shards))} />
                <Stat label="Repository only" value={formatBytes(remoteBytesOf(topic.shards))} />
                <Stat label="Kept on disk" value={localLimitsOf(topic) || 'All'} />
              </div>
            )}
            <Card title="Shards" flush>
              <Table label="Shards" items={topic.shards} columns={columnsOf(rates, isTiered(topic))} />
            </Card>
            <GroupsCard topic={name} />
            <ExportsCard topic={name} />
          </>
        )}
      </Await>
    </Page>
  );
}

const remoteColumn: Column<Shard> = {
  title: 'Repository only',
  class: 'number wide-only',
  cell: (shard) => formatBytes(shard.remote_bytes),
};

const columnsOf = (rates: Rates, showsRemote: boolean): Column<Shard>[] => [
  { title: 'Shard', cell: ({ name }) => /#(\d+)$/.exec(name)?.[1] ?? 0 },
  { title: 'Partition', class: 'wide-only', cell: (shard) => shard.partition },
  { title: 'Rate', class: 'number', cell: (shard) => <Rate rates={rates} shards={[shard]} /> },
  { title: 'Records', class: 'number', cell: (shard) => formatCount(recordsOf([shard])) },
  { title: 'Stored', class: 'number', cell: (shard) => formatBytes(shard.stored_bytes) },
  { title: 'On disk', class: 'number wide-only', cell: (shard) => formatBytes(diskBytesOf([shard])) },
  ...(showsRemote ? [remoteColumn] : []),
  { title: 'First seq', class: 'number wide-only', cell: (shard) => formatCount(shard.first_seq) },
  { title: 'Next seq', class: 'number wide-only', cell: (shard) => formatCount(shard.next_seq) },
  {
    title: 'Last append',
    class: 'number wide-only',
    cell: (shard) => (shard.last_append_unix_ms > 0 ? formatAgo(shard.last_append_unix_ms) : none),
  },
];
