/** Streams the records of a topic, or of one shard, as they arrive. */
import type { ResponseOf } from '../../../../lib/proto/methods.js';
import type { ListenerParts } from '../../common/listener.js';
import type { Exchange } from '../server/exchange.js';
import { follow, type ResumableTail } from '../server/following.js';
import { write } from '../server/sending.js';
import type { HttpReadSource, HttpReadStart } from './read-query.js';
import { writeRecords } from './rendered-records.js';

export function followRecords(
  { api, workers, environment }: Pick<ListenerParts, 'api' | 'workers' | 'environment'>,
  exchange: Exchange,
  source: HttpReadSource,
  start: HttpReadStart,
): Promise<void> {
  const { name, shard, fields } = source;
  const isEvents = source.format === 'json';
  const tail: ResumableTail<Omit<ResponseOf<'Tail'>, 'topicShards'>> = {
    open(pageToken, context) {
      const request = { ...fields, ...(pageToken === undefined ? start : { pageToken }) };
      return shard === undefined
        ? api.stream('TailTopic', { topic: name, ...request }, context)
        : api.stream('Tail', { stream: name, ...request }, context);
    },
    tokenOf: ({ nextPageToken }) => nextPageToken,
  };
  return follow(environment.clock, exchange, tail, {
    isEvents,
    isEmpty: ({ batches }) => batches.length === 0,
    async write({ batches }) {
      if (isEvents) await write(exchange, '{"records":[');
      await writeRecords(exchange, workers, batches, { ...source, isBackward: false });
      if (isEvents) await write(exchange, ']}');
    },
  });
}
