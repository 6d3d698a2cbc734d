/** Lists streams of one partition by name. */
import { firstIndexWhere } from '../../../lib/base/binary-search.js';
import { isOfPartialTopic } from '../common/creation.js';
import type { StreamView } from '../common/types.js';

/** The input of `listStreams`. The state machine implements it. */
export interface StreamCatalog {
  ownerOfName(name: string): StreamView | undefined;
  /** Returns the names, sorted by UTF-16 code units. */
  sortedStreamNames(): readonly string[];
}

export interface ListStreamsRequest {
  /** Only names that begin with this prefix are listed. */
  readonly prefix: string;
  /** Only names above this one are listed. An empty text starts with the first name. */
  readonly after: string;
  readonly limit: number;
}

/**
 * Lists streams ascending by name (UTF-16 code units, the order of `<`). `more` is true if others follow. To list
 * several partitions, merge their results, cut at the limit, and continue after the last name.
 */
export function listStreams(
  catalog: StreamCatalog,
  request: ListStreamsRequest,
): { streams: StreamView[]; more: boolean } {
  const { prefix, after, limit } = request;
  const names = catalog.sortedStreamNames();
  const streams: StreamView[] = [];
  let index = after >= prefix && after !== '' ? firstAbove(names, after) : firstNotBelow(names, prefix);
  for (; index < names.length; index++) {
    const name = names[index] ?? '';
    if (!name.startsWith(prefix)) break;
    if (streams.length === limit) return { streams, more: true };
    const stream = catalog.ownerOfName(name);
    if (stream !== undefined && !isOfPartialTopic(stream)) streams.push(stream);
  }
  return { streams, more: false };
}

const firstNotBelow = (names: readonly string[], name: string): number =>
  firstIndexWhere(names.length, (at) => (names[at] ?? '') >= name);
const firstAbove = (names: readonly string[], name: string): number =>
  firstIndexWhere(names.length, (at) => (names[at] ?? '') > name);
