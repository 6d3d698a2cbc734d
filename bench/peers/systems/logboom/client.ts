import { createRequire } from 'node:module';
import type * as library from '../../../../src/client/index.js';
import { today } from '../../../../test/released/support/build.js';
import { atMost } from '../at-most.js';
import type { Connect } from '../system.js';

/** Of what is done once a stream. */
const concurrentCalls = 32;

export const connectLogboom: Connect = async (settings) => {
  const { system, endpoints, codec, prefix, inFlightBytesMax, inFlightRecordsMax } = settings;
  // As it ships, not as a development tool compiles it.
  const { LogboomClient } =
    system === 'logboom-package'
      ? (createRequire(import.meta.url)(today.path('artifacts/logboom-client')) as typeof library)
      : await today.library();
  const client = new LogboomClient({ addresses: endpoints, codec: codec as 'zstd' | 'none' });
  const stop = new AbortController();
  let names: readonly string[] = [];
  const first = (): string => names[0] ?? 'none is open';
  const create = (name: string): Promise<unknown> =>
    system === 'logboom-no-index'
      ? client.topics.create(name, { shards: 1, indexDisabled: true })
      : client.streams.create(name, { ifNotExists: true });
  return {
    openStreams: async ({ streams, existing }) => {
      names = Array.from({ length: streams }, (_, index) => `${prefix}-${index}`);
      if (!existing) await atMost(concurrentCalls, names, create);
      const limits = {
        // Twice what is in flight: what waits is counted with its framing.
        pendingBytesMax: Math.max(32 << 20, 2 * inFlightBytesMax),
        pendingRecordsMax: Math.max(100_000, inFlightRecordsMax),
      };
      return atMost(concurrentCalls, names, (name) => client.appender(name, limits));
    },
    storedRecords: async () => {
      const infos = await atMost(concurrentCalls, names, (name) => client.streams.get(name));
      return infos.reduce((total, { nextSeq, firstSeq }) => total + nextSeq - firstSeq, 0);
    },
    read: async (onValue) => {
      for await (const page of client.readPages(first())) for (const { value } of page) if (onValue(value)) return;
    },
    tail: async (onValue) => {
      const { nextSeq } = await client.streams.get(first());
      void (async () => {
        for await (const page of client.tailPages(first(), { fromSeq: nextSeq, signal: stop.signal }))
          for (const { value } of page) onValue(value);
      })().catch((error: unknown) => {
        if (!stop.signal.aborted) throw error;
      });
    },
    leaderIndex: async () => {
      const { partition } = await client.streams.get(first());
      const { nodes, leaders } = await client.cluster.describe();
      const leader = leaders.find((each) => each.partition === partition)?.node;
      if (leader === undefined) throw new Error(`partition ${partition} has no leader among ${nodes.length} nodes`);
      return leader - 1;
    },
    close: async () => {
      stop.abort();
      await client.close();
    },
  };
};
