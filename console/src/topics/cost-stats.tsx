import type { JSX } from 'preact';
import type { Cluster } from '../cluster/cluster.js';
import { api } from '../lib/api.js';
import { counted, formatBytes, formatDuration } from '../lib/format.js';
import { useLoad } from '../lib/use-load.js';
import { Stat } from '../ui/layout.js';
import { bytesPerDayOf, copiesOf, fullSizeOf, sizeOf, spanMsMin, totalOf, type Copies, type Size } from './cost.js';
import { pathOf, recordsOf, type Topic } from './topics.js';

interface Growth {
  readonly spanMs: number;
  readonly bytesPerDay: number | undefined;
}

async function growthOf(topic: Topic, signal: AbortSignal): Promise<Growth> {
  const path = `${pathOf(topic.name)}/records`;
  const { records } = await api<{ records: { time: string }[] }>(path, { params: { limit: 1 }, signal });
  const spanMs = records[0] === undefined ? 0 : Date.now() - Date.parse(records[0].time);
  return { spanMs, bytesPerDay: bytesPerDayOf(topic, spanMs) };
}

/** The figures are not refreshed with the page, because the oldest record may have to come from the repository. */
export function CostStats({ topic }: { readonly topic: Topic }): JSX.Element {
  const { name, shards, config } = topic;
  const growth = useLoad((signal) => growthOf(topic, signal), [name, shards[0]?.epoch, recordsOf(shards) > 0]);
  const cluster = useLoad((signal) => api<Cluster>('/v1/cluster', { signal }), []);
  const copies = cluster.data && copiesOf(topic, cluster.data);
  const { spanMs = 0, bytesPerDay } = growth.data ?? {};
  const full = fullSizeOf(topic, bytesPerDay);
  const unknown = growth.isLoading ? '…' : 'Not known';
  const whyUnknown = growth.error?.status === 403 ? 'Needs the right to read the topic' : growth.error?.message;
  const whyOne =
    cluster.error?.status === 403 ? 'Counting the copies needs the right to read the cluster' : cluster.error?.message;
  const isEndless = config.retention_age_ms === 0 && config.retention_bytes === 0;
  return (
    <div class="stats" role="group" aria-label="Cost">
      {bytesPerDay === undefined ? (
        <Stat label="Per day" value={unknown} note={whyUnknown ?? `Needs ${formatDuration(spanMsMin)} of records`} />
      ) : (
        <Stat label="Per day" value={formatBytes(bytesPerDay)} note={`One copy, over ${formatDuration(spanMs)}`} />
      )}
      <SizeStat label="Now" size={sizeOf(topic)} copies={copies} whyOne={whyOne} />
      {full === undefined ? (
        <Stat label="At full retention" value={isEndless ? 'No limit' : unknown} />
      ) : (
        <SizeStat label="At full retention" size={full} copies={copies} whyOne={whyOne} />
      )}
    </div>
  );
}

interface SizeProps {
  readonly label: string;
  readonly size: Size;
  readonly copies: Copies | undefined;
  /** Why the copies are not known. */
  readonly whyOne: string | undefined;
}

function SizeStat({ label, size, copies, whyOne }: SizeProps): JSX.Element {
  if (copies === undefined) return <Stat label={`${label}, one copy`} value={formatBytes(size.bytes)} note={whyOne} />;
  const repository = copies.hasRepository ? `, and ${formatBytes(size.bytes)} in the repository` : '';
  const note = `${counted(copies.replicas, 'replica')} of ${formatBytes(size.diskBytes)}${repository}`;
  return <Stat label={`${label}, all copies`} value={formatBytes(totalOf(size, copies))} note={note} />;
}
