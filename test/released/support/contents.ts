/** Everything a client can see of what is stored, as JSON: recorded from a release, and compared with what a later build serves. */
import { createHash } from 'node:crypto';
import type { LogboomClient, LogRecord, ProducerState, ReadBound, StreamInfo } from '../../../src/client/index.js';
import { eventually } from '../../support/patience.js';

export interface StreamContents {
  readonly info: StreamInfo;
  /** By id: those that have a record in the stream. */
  readonly producers: Readonly<Record<string, ProducerState>>;
  /** A line each. */
  readonly records: readonly string[];
}

/** What a fixture holds. */
export interface Recorded {
  readonly clusterId: string;
  readonly streams: readonly StreamContents[];
  /** As a reader would have saved it, with the seq of the record that comes next. */
  readonly pageToken: { readonly stream: string; readonly token: string; readonly seq: number };
  /** Settings of the cluster that were changed. */
  readonly settings: Readonly<Record<string, string>>;
}

/** Of `partitions` in the configuration of every fixture. */
export const streamPartitions = [1, 2, 3] as const;

/** Settings under which fixtures are written and opened. Nothing happens by itself, however old they are. */
export const fixtureSettings = {
  partitions: streamPartitions.length,
  limits: { recordBytes: '256KiB', batchBytes: '384KiB' },
  wal: { segmentBytes: '1MiB', spareSegments: 1 },
  stateStore: { flushAgeMs: '1h' },
  disk: { lowWaterMarkBytes: 0 },
  retention: { checkIntervalMs: 200 },
  trim: { delayMs: 0 },
} as const;

export const withRepository = (repository: string): { snapshots: object } => ({
  snapshots: { repository, automatic: false },
});

export async function takeSnapshots(client: LogboomClient): Promise<void> {
  for (const partition of [0, ...streamPartitions]) await eventually(() => client.cluster.createSnapshot(partition));
}

export async function readContents(client: LogboomClient): Promise<StreamContents[]> {
  const streams: StreamContents[] = [];
  for await (const info of client.streams.list()) {
    const records = await recordsOf(client, info.name);
    const producers: Record<string, ProducerState> = {};
    for (const id of new Set(records.flatMap(({ producer }) => producer?.id ?? []))) {
      producers[id] = await client.producer(info.name, id);
    }
    streams.push({ info, producers, records: records.map(lineOf) });
  }
  // Without the fields that are undefined, as it is in a file.
  return JSON.parse(JSON.stringify(streams)) as StreamContents[];
}

export async function recordsOf(client: LogboomClient, stream: string, bound: ReadBound = {}): Promise<LogRecord[]> {
  const records: LogRecord[] = [];
  for await (const record of client.read(stream, bound)) records.push(record);
  return records;
}

export function lineOf(record: LogRecord): string {
  const { seq, lsn, appendTimeMs, producer, timestampNanos, attributes, value } = record;
  // The client of 0.1.0 knows no labels.
  const { labels = [] } = record as Partial<LogRecord>;
  return [
    `seq=${seq} lsn=${lsn} time=${appendTimeMs}`,
    ...(producer ? [`producer=${producer.id}/${producer.epoch}/${producer.recordNumber}`] : []),
    ...(timestampNanos === undefined ? [] : [`timestamp=${timestampNanos}`]),
    ...(labels.length > 0 ? [`labels=${labels.length}`] : []),
    ...attributes.map((attribute) => `@${attribute.key}=${attribute.value}`),
    `bytes=${value.length} sha256=${createHash('sha256').update(value).digest('hex').slice(0, 16)}`,
  ].join(' ');
}
