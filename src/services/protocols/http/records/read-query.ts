/** Parses the parameters of a request for records. */
import { Codec } from '../../../../lib/base/ports/compressor.js';
import { shardIndexOf, shardName, topicShardsMax } from '../../../../lib/base/shards.js';
import type { RequestInit } from '../../../../lib/proto/methods.js';
import { badParameter, timeParameter, type UrlParameters } from '../server/query.js';
import type { Rendering } from './rendered-records.js';

export const sourceParameters = ['shard', 'format', 'stale'] as const;
export const startParameters = ['since', 'since_unix_ms', 'last', 'from_seq', 'page_token'] as const;

export interface HttpReadSource extends Omit<Rendering, 'isBackward'> {
  /** The name of the topic or, if `shard` is set, of that shard's stream. */
  readonly name: string;
  /** Fields of every request for records. Batches come as they are stored, so that this thread decompresses none. */
  readonly fields: Pick<RequestInit<'Read'>, 'acceptCodecs' | 'bound'>;
}

export type HttpReadStart = Pick<RequestInit<'Read'>, 'sinceUnixMs' | 'last' | 'fromSeq' | 'pageToken'>;

export function sourceOf(topic: string, query: UrlParameters<(typeof sourceParameters)[number]>): HttpReadSource {
  const format = formatOf(query);
  const shard = query.count('shard', topicShardsMax - 1);
  const fields = { acceptCodecs: Object.values(Codec), bound: isSet(query, 'stale') ? { stale: true } : undefined };
  // A name such as `web#2` selects its shard without the parameter.
  return { name: shardName(topic, shard ?? 0), shard: shard ?? (shardIndexOf(topic) || undefined), format, fields };
}

export function formatOf(query: UrlParameters<'format'>): Rendering['format'] {
  const format = query.text('format') ?? 'json';
  if (format !== 'json' && format !== 'lines') throw badParameter('format', 'must be json or lines');
  return format;
}

export function readStartOf(query: UrlParameters<(typeof startParameters)[number]>, nowMs: number): HttpReadStart {
  const [first, second] = startParameters.filter((name) => query.text(name) !== undefined);
  if (second !== undefined) throw badParameter(second, `cannot be used with ${first}: a read begins at one place`);
  const since = query.text('since');
  return {
    sinceUnixMs:
      since === undefined
        ? query.count('since_unix_ms')
        : Math.floor(timeParameter('since', since, nowMs, { zone: 'required', unixName: 'since_unix_ms' }).unixMs),
    last: query.count('last'),
    fromSeq: query.count('from_seq'),
    pageToken: query.text('page_token'),
  };
}

/** `?follow`, `?follow=true` and `?follow=1` are equivalent. */
export function isSet<Name extends string>(query: UrlParameters<Name>, name: Name): boolean {
  const value = query.text(name) ?? 'false';
  if (!['', 'true', '1', 'false', '0'].includes(value)) throw badParameter(name, 'must be true or false');
  return value !== 'false' && value !== '0';
}
