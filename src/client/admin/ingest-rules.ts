/** The rules that drop, mask and route records on the server: `client.ingestRules`. */
import { systemStreams } from '../../lib/base/shards.js';
import type * as messages from '../../lib/proto/generated/logboom/v1/ingest_rules.js';
import { methods } from '../../lib/proto/methods.js';
import type { CallOptions, Connection } from '../routing/connection.js';
import { tableCall, type TableCall } from './table-calls.js';

/** proto/logboom/v1/ingest_rules.proto explains the fields. */
export type IngestRuleSet = messages.IngestRuleSet;
export type AppliedIngestRules = messages.ApplyIngestRulesResponse;

export class IngestRules {
  readonly #call: TableCall;

  constructor(connection: Connection) {
    this.#call = tableCall(connection, systemStreams.ingestRules, 'ingest rules');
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
}
