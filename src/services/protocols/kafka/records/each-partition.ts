/** Serves a request that asks the same of many partitions. */
import { setImmediate } from 'node:timers/promises';
import { inParallel } from '../../../../lib/async/in-parallel.js';
import { codeOf } from './refusal.js';
import { streamOf } from './shards.js';
import type { RequestContext } from '../../../../server/api/for-protocols.js';
import type { KafkaCall, KafkaParts } from '../wire/handler.js';

/** This is below the 30 s after which Java's clients give up on a request. */
const timeoutMs = 25_000;
const lookupsAtOnce = 128;

export interface AskedPartition {
  readonly partitionIndex: number;
}

/** A failure becomes the error code of its partition. */
export async function eachPartition<Asked extends AskedPartition>(
  { environment, stopped, faults }: KafkaParts,
  call: KafkaCall,
  topics: readonly { readonly name: string; readonly partitions: readonly Asked[] }[],
  serve: (stream: string, asked: Asked, context: RequestContext) => Promise<object | undefined>,
  width = lookupsAtOnce,
): Promise<{ name: string; partitions: AskedPartition[] }[]> {
  const context = { ...call.context, deadlineUnixMs: environment.clock.wallMs() + timeoutMs };
  const all = topics.flatMap(({ name, partitions }) => partitions.map((asked) => ({ name, asked })));
  const responses = await inParallel(all, { width, signal: stopped, pause: setImmediate }, async ({ name, asked }) => {
    const { partitionIndex } = asked;
    try {
      return { partitionIndex, ...(await serve(streamOf(name, partitionIndex), asked, context)) };
    } catch (error) {
      faults.note(error, 'partition');
      return { partitionIndex, errorCode: codeOf(error) };
    }
  });
  let next = 0;
  return topics.map(({ name, partitions: { length } }) => ({
    name,
    partitions: responses.slice(next, (next += length)),
  }));
}
