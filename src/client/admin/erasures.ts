/** Erases single records: `client.erasures`. */
import { systemStreams } from '../../lib/base/shards.js';
import type { Init } from '../../lib/proto/codec.js';
import type * as messages from '../../lib/proto/generated/logboom/v1/erasures.js';
import { methods } from '../../lib/proto/methods.js';
import type { CallOptions, Connection } from '../routing/connection.js';
import { lastingCall } from '../search/calls.js';
import { hitsOf, type Hit } from '../search/results.js';
import { nanosField } from '../search/search.js';
import { bounds } from './streams.js';
import { unimplemented } from './table-calls.js';

/** proto/logboom/v1/erasures.proto explains the fields. */
export type Erasure = messages.Erasure;

export interface EraseOptions extends CallOptions {
  /** The default is all topics that the token may read or erase. */
  readonly topics?: readonly string[] | undefined;
  /** The range of event times, as in a search. The default is all history. */
  readonly startNanos?: bigint | undefined;
  readonly endNanos?: bigint | undefined;
  /** The token from a preview. With it, only the records that the preview saw are erased. */
  readonly scopeToken?: string | undefined;
}

export interface ErasurePreview extends Pick<messages.EraseResponse, 'records' | 'topics' | 'scopeToken' | 'others'> {
  readonly samples: readonly Hit[];
  /** The names and patterns of the selector that fit no topic that was searched. It is absent if there are none. */
  readonly missingTopics?: readonly string[];
  /** Sentences that name the snapshots of replicated states which the erasure would leave. It is absent if there are none. */
  readonly remains?: readonly string[];
}

export class Erasures {
  readonly #connection: Connection;

  constructor(connection: Connection) {
    this.#connection = connection;
  }

  /** Reports what `erase` would erase, without changing anything. */
  async preview(query: string, options: EraseOptions = {}): Promise<ErasurePreview> {
    const { records, topics, samples, scopeToken, others, missingTopics, remains } = await this.#erase(
      { query, dryRun: true },
      options,
    );
    return {
      records,
      topics,
      samples: hitsOf(samples),
      scopeToken,
      others,
      ...(missingTopics.length > 0 && { missingTopics }),
      ...(remains.length > 0 && { remains }),
    };
  }

  /**
   * Resolves when no reader gets the matches of the log query any more. `list` shows when their bytes are gone too.
   * `others` counts the records that stay though they have the query's text.
   * Like a query, it has no default deadline.
   *
   * @throws LogboomError ERASURE_INTERRUPTED, ERASURE_LIMIT_REACHED, and as a search
   */
  async erase(
    query: string,
    options: EraseOptions = {},
  ): Promise<Erasure & Partial<Pick<ErasurePreview, 'others' | 'missingTopics'>>> {
    const { erasure, others, missingTopics } = await this.#erase({ query }, options);
    return { ...(erasure as Erasure), ...(others && { others }), ...(missingTopics.length > 0 && { missingTopics }) };
  }

  /**
   * Removes the bytes of deleted topics, and of the records that retention has deleted from `topics`. The topics need
   * not exist.
   */
  async purge(topics: readonly string[], options: CallOptions = {}): Promise<Erasure> {
    return (await this.#erase({ purgeOnly: true }, { ...options, topics })).erasure as Erasure;
  }

  /** Returns the erasures, oldest first. */
  async list(options: CallOptions & { readonly id?: string | undefined } = {}): Promise<readonly Erasure[]> {
    const how = { ...bounds(options), stream: systemStreams.erasures, idempotent: true };
    const listing = this.#connection.unary(methods.ListErasures, { id: options.id }, how);
    return (await listing.catch(unimplemented('cannot erase: upgrade every node'))).erasures;
  }

  #erase(what: Init<messages.EraseRequest>, options: EraseOptions): Promise<messages.EraseResponse> {
    const { topics, scopeToken, startNanos, endNanos } = options;
    const request = {
      ...what,
      topics,
      scopeToken,
      startUnixNanos: nanosField(startNanos),
      endUnixNanos: nanosField(endNanos),
    };
    // A second attempt would also cover newer records, and would not count those that the first one has hidden.
    const how = { ...options, idempotent: what.dryRun === true };
    return lastingCall(this.#connection, methods.Erase, request, how);
  }
}
