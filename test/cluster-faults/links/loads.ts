/** The bulk load that fills a link, and the small appends that must get through beside it. */
import { randomBytes } from 'node:crypto';
import { setTimeout as delay, setImmediate as nextTurn } from 'node:timers/promises';
import type { LogboomClient } from '../../../src/client/index.js';
import type { Shard } from './linked-cluster.js';

const recordBytes = 1000;
const poolRecords = 8192;
const random = randomBytes(recordBytes * poolRecords);
/** The compression of both kinds is known, and so is the stored size of a load. */
const kinds = {
  /** Nodes do not seal large batches that do not compress, so only the log crosses the links. */
  random: { pool: random, storedShare: 1 },
  /** Nodes seal these records, and copy the segments over the links too. */
  text: { pool: Buffer.from(random.toString('hex', 0, random.length / 2)), storedShare: 0.52 },
};
export type Data = keyof typeof kinds;
/** The appenders of one load share this, but each has at most the client's default of 32 MiB. */
const pendingBytesMax = 256 << 20;

export interface LoadOptions {
  readonly data?: Data;
  /** After this time, no more records are offered. */
  readonly offerMs?: number;
  /** After this time, the load fails. */
  readonly timeoutMs: number;
}

export interface Loaded {
  readonly data: Data;
  /** The acknowledged records of each stream. */
  readonly records: ReadonlyMap<string, number>;
  readonly failure: string | undefined;
}

/** Appends about so many stored bytes to each stream, with an appender each and as fast as they take them. Records begin with their number. */
export async function load(
  client: LogboomClient,
  bytesOf: ReadonlyMap<string, number>,
  { data = 'random', offerMs = Infinity, timeoutMs }: LoadOptions,
): Promise<Loaded> {
  const { pool, storedShare } = kinds[data];
  const offerUntilMs = performance.now() + offerMs;
  const records = new Map<string, number>();
  let failure: string | undefined;
  const limits = { pendingBytesMax: Math.min(32 << 20, Math.floor(pendingBytesMax / bytesOf.size)) };
  const fill = async (stream: string, bytes: number): Promise<void> => {
    const appender = await client.appender(stream, { ...limits, signal: AbortSignal.timeout(Math.ceil(timeoutMs)) });
    try {
      for (
        let number = 0;
        number * recordBytes * storedShare < bytes && performance.now() < offerUntilMs;
        number += 1
      ) {
        while (appender.full && appender.pendingRecords > 0) await appender.ready();
        const start = (number % poolRecords) * recordBytes;
        pool.writeUInt32BE(number, start);
        appender.enqueueBytes(pool, start, start + recordBytes);
        // The small appends and the proxies share this thread.
        if (number % 256 === 255) await nextTurn();
      }
      await appender.close();
    } finally {
      records.set(stream, appender.appendedRecords);
    }
  };
  await Promise.all(
    [...bytesOf].map(([stream, bytes]) => fill(stream, bytes).catch((error: Error) => (failure ??= error.message))),
  );
  return { data, records, failure };
}

/** @throws Error unless each stream has exactly the acknowledged records of a load that has ended, in their order */
export async function checkStoredOnce(client: LogboomClient, { data, records }: Loaded): Promise<void> {
  const { pool } = kinds[data];
  for (const [stream, count] of records) {
    let read = 0;
    // The first shard has the topic's name, and reading it by that name prints a warning.
    for await (const { value } of client.read(stream.includes('#') ? stream : `${stream}#0`)) {
      const [bytes, start] = [Buffer.from(value), (read % poolRecords) * recordBytes];
      if (bytes.readUInt32BE(0) !== read || !bytes.subarray(4).equals(pool.subarray(start + 4, start + recordBytes)))
        throw new Error(
          `record ${read} of ${stream} is not the one that was sent; its number is ${bytes.readUInt32BE(0)}`,
        );
      read += 1;
    }
    if (read !== count) throw new Error(`${stream} has ${read} records, and ${count} were acknowledged`);
  }
}

/** Appends a line to the shards in turn, at a steady pace that does not wait for answers. */
export class SmallAppends {
  /** A failed append is in here too, with the time until it failed. */
  readonly timesMs: number[] = [];
  readonly failures: string[] = [];
  answeredBeforeStop = 0;
  readonly #ended: Promise<unknown>;
  #isStopped = false;

  constructor(client: LogboomClient, shards: readonly Shard[], everyMs: number) {
    this.#ended = this.#run(client, shards, everyMs);
  }

  async stop(): Promise<void> {
    this.#isStopped = true;
    this.answeredBeforeStop = this.timesMs.length;
    await this.#ended;
  }

  async #run(client: LogboomClient, shards: readonly Shard[], everyMs: number): Promise<void> {
    const appends: Promise<unknown>[] = [];
    while (!this.#isStopped && shards.length > 0) {
      const startedMs = performance.now();
      const append = client
        .append(shards[appends.length % shards.length]!.name, [{ value: 'a line of another topic' }])
        .catch((error: Error) => this.failures.push(error.message))
        .then(() => this.timesMs.push(performance.now() - startedMs));
      appends.push(append);
      await delay(everyMs);
    }
    await Promise.all(appends);
  }
}
