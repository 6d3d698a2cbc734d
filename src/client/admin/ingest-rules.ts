/** The rules that drop, mask and route records on the server: `client.ingestRules`. */
import { LogboomError } from '../../lib/base/errors.js';
import { systemStreams } from '../../lib/base/shards.js';
import type { Init } from '../../lib/proto/codec.js';
import type * as messages from '../../lib/proto/generated/logboom/v1/ingest_rules.js';
import { methods, type Method } from '../../lib/proto/methods.js';
import { isUnknownMethod } from '../common/errors.js';
import type { CallOptions, Connection } from '../routing/connection.js';
import { bounds } from './streams.js';

/** proto/logboom/v1/ingest_rules.proto explains the fields. */
export type IngestRuleSet = messages.IngestRuleSet;
export type AppliedIngestRules = messages.ApplyIngestRulesResponse;

export class IngestRules {
  readonly #connection: Connection;

  constructor(connection: Connection) {
    this.#connection = connection;
  }

  /**
   * Stores all of the sets or none. They are in force everywhere if `pendingNodes` is empty.
   *
   * @param sets objects with the keys that a set has in a file
   * @throws LogboomError CONFIGURATION_INVALID
   */
  apply(
    sets: readonly object[],
    options: CallOptions & { readonly resetTopics?: boolean | undefined } = {},
  ): Promise<AppliedIngestRules> {
    const definitions = sets.map((set) => JSON.stringify(set));
    return this.#call(methods.ApplyIngestRules, { definitions, resetTopics: options.resetTopics }, options);
  }

  async list(options: CallOptions = {}): Promise<readonly IngestRuleSet[]> {
    return (await this.#call(methods.ListIngestRules, {}, options)).sets;
  }

  /** @throws LogboomError INGEST_RULES_NOT_FOUND */
  delete(name: string, options: CallOptions = {}): Promise<Pick<AppliedIngestRules, 'pendingNodes'>> {
    return this.#call(methods.DeleteIngestRules, { name }, options, false);
  }

  async #call<Request, Response>(
    method: Method<Request, Response>,
    request: Init<Request>,
    options: CallOptions,
    idempotent = true,
  ): Promise<Response> {
    try {
      return await this.#connection.unary(method, request, {
        ...bounds(options),
        stream: systemStreams.ingestRules,
        idempotent,
      });
    } catch (cause) {
      if (!isUnknownMethod(cause)) throw cause;
      throw new LogboomError('UNIMPLEMENTED', 'the server has no ingest rules: upgrade every node', { cause });
    }
  }
}
