/** One read of each kind of a topic that `SealingNode.fill` has made, and what it must find. */
import { randomUUID } from 'node:crypto';
import path from 'node:path';
import { expect } from 'vitest';
import type { LogRecord, ReadPageOptions } from '../../../../src/client/index.js';
import { lineOf } from '../../../released/support/contents.js';
import { definitionIn, linesIn } from '../../../services/export/support.js';
import { callsOf, commitAlone } from '../../../services/groups/support.js';
import { KafkaClient } from '../../../services/protocols/kafka/support/kafka-client.js';
import { fetchOne, listOffset } from '../../../services/protocols/kafka/support/record-calls.js';
import { recordCount, type FilledTopic, type SealingNode } from './sealing-node.js';

export const range = (from: number, to: number, step = 1): number[] =>
  Array.from({ length: Math.ceil((to - from) / step) }, (_, at) => from + at * step);
export const textsAt = (seqs: readonly number[]): string[] => seqs.map((seq) => `record ${seq}`);
export const allSeqs = range(0, recordCount);

export const seen = (records: readonly LogRecord[]) => ({
  texts: records.map(({ text }) => text),
  lines: records.map(lineOf),
});

async function paged({ client }: SealingNode, name: string, { reverse, ...start }: ReadPageOptions) {
  const [records, tokens]: [LogRecord[], string[]] = [[], []];
  for (let from = start; ;) {
    const page = await client.readPage(name, { ...from, reverse, limit: 16 });
    records.push(...page);
    tokens.push(page.nextPageToken);
    if (page.recordCount < 16) return { ...seen(records), tokens };
    from = { pageToken: page.nextPageToken };
  }
}

async function context({ client }: SealingNode, name: string, sameProducer: boolean) {
  const { records, moreBefore, moreAfter } = await client.context(name, 19, { before: 5, after: 7, sameProducer });
  return { ...seen(records), moreBefore, moreAfter };
}

export const kafkaOf = ({ started }: SealingNode): Promise<KafkaClient> =>
  KafkaClient.connect(started.node.addresses.kafka);

export const reads: Record<
  string,
  { read: (node: SealingNode, topic: Pick<FilledTopic, 'name' | 'answers'>) => Promise<object>; has: object }
> = {
  'a paged read': {
    read: (node, { name }) => paged(node, name, { fromSeq: 0 }),
    has: { texts: textsAt(allSeqs) },
  },
  'a paged read backward': {
    read: (node, { name }) => paged(node, name, { reverse: true }),
    has: { texts: textsAt(allSeqs.toReversed()) },
  },
  'a tail': {
    read: async ({ client }, { name }) => {
      const records: LogRecord[] = [];
      for await (const record of client.tail(name, { fromSeq: 4, maxBytes: 1024 })) {
        records.push(record);
        if (record.seq === recordCount - 1) break;
      }
      return seen(records);
    },
    has: { texts: textsAt(range(4, recordCount)) },
  },
  'a context by stream': {
    read: (node, { name }) => context(node, name, false),
    has: { texts: textsAt(range(14, 27)) },
  },
  'a context by producer': {
    read: (node, { name }) => context(node, name, true),
    has: { texts: textsAt([8, 12, 13, 14, 18, 19, 20, 24, 25, 26, 30, 31, 32]) },
  },
  'a Kafka fetch': {
    read: async (node, { name }) => {
      const { values, read, highWatermark } = await fetchOne(await kafkaOf(node), name, 6);
      return { values, read, highWatermark };
    },
    has: { values: textsAt(range(6, recordCount)), highWatermark: recordCount },
  },
  'ListOffsets by time': {
    read: async (node, { name, answers }) => listOffset(await kafkaOf(node), name, answers[4]!.appendTimeMs - 1),
    has: { errorCode: 0, offset: 12 },
  },
  'an export': {
    read: async ({ started, exportRoot }, { name: topic }) => {
      const [call, name] = [callsOf(() => started.node.api), `export-${randomUUID()}`];
      await call('CreateExport', { definition: definitionIn(exportRoot, { name, topic }) });
      await call('FlushExport', { name });
      await call('DeleteExport', { name });
      return { lines: linesIn(path.join(exportRoot, name)) };
    },
    has: { lines: textsAt(allSeqs).toSorted() },
  },
  "a group's lag": {
    read: async ({ started, client }, { name: topic }) => {
      const [call, group] = [callsOf(() => started.node.api), randomUUID()];
      const { epoch: streamEpoch } = await client.streams.get(topic);
      expect(await commitAlone(call, group, { topic, streamEpoch, nextSeq: 13 })).toBe('');
      const { lagRecords, lagMs } = (await call('DescribeGroup', { group })).shards[0]!;
      return { lagRecords, lagMs };
    },
    // Seq 13 is in the fifth of twelve batches, which are 10 ms apart.
    has: { lagRecords: recordCount - 13, lagMs: 70 },
  },
};
