/** Writes and reads the topic in which the samples of recording rules wait for remote write. */
import * as z from 'zod';
import { isLogboomError } from '../../lib/base/errors.js';
import { ProtobufReader } from '../../lib/base/protobuf.js';
import { ownTopicMark, sampleTopic } from '../../lib/base/shards.js';
import type { OwnTopics } from '../../server/api/index.js';
import { sliceOf } from '../query/for-services.js';
import type { SampleTopic } from './evaluation/parts.js';
import type { PageParts } from './search/pages.js';
import type { SampleRecord } from './state/recordings.js';

/** A page is parsed on the thread that runs consensus. */
const pageBytes = 128 * 1024;

const recordSchema = z.object({
  metric: z.string(),
  timeMs: z.int(),
  epoch: z.number(),
  first: z.int(),
  samples: z.array(z.tuple([z.int(), z.string().nullable()])),
});

export function sampleTopicOf(ownTopics: OwnTopics, { api, authorization }: PageParts): SampleTopic {
  return {
    append(all, ids, signal) {
      const records = all.map((record) => ({
        line: JSON.stringify({ ...record, sender: undefined }),
        attributes: { metric: record.metric },
      }));
      return ownTopics.append({ topic: sampleTopic, records }, ids, signal);
    },
    async read(from, signal) {
      const context = { authorization: authorization(), signal };
      const found = await api.call('GetStream', { name: sampleTopic }, context).catch((error: unknown) => {
        if (!isLogboomError(error, 'STREAM_NOT_FOUND')) throw error;
      });
      if (found?.stream?.fencingToken !== ownTopicMark) return { epoch: 0, seq: 0, records: [] };
      const { epoch, firstSeq, nextSeq } = found.stream;
      const seq = Math.max(firstSeq, epoch === from.epoch ? from.seq : 0);
      if (seq >= nextSeq) return { epoch, seq, records: [] };
      const request = { stream: sampleTopic, fromSeq: seq, maxBytes: pageBytes };
      const { batches } = await api.call('Read', request, context);
      const records = batches
        .map(sliceOf)
        .flatMap(({ payload, firstSeq: at, window }) =>
          recordsOf(payload).slice(window.fromSeq - at, window.toSeq - at),
        );
      if (records.length === 0) throw new Error(`${sampleTopic} has no record ${seq} yet`);
      return { epoch, seq, records };
    },
  };
}

function recordsOf(payload: Uint8Array): (SampleRecord | undefined)[] {
  const records: (SampleRecord | undefined)[] = [];
  for (const reader = new ProtobufReader(payload); reader.next();) {
    const record = reader.message();
    try {
      record.next();
      records.push(recordSchema.parse(JSON.parse(record.string())));
    } catch {
      // The record was erased. The numbers of the next one show how many samples it had.
      records.push(undefined);
    }
  }
  return records;
}
