/** The owners of rules, exports, dashboards and saved searches: `client.owners`. */
import type { Init } from '../../lib/proto/codec.js';
import type * as messages from '../../lib/proto/generated/logboom/v1/owners.js';
import { methods } from '../../lib/proto/methods.js';
import type { CallOptions, Connection } from '../routing/connection.js';
import { bounds } from './streams.js';

/** proto/logboom/v1/owners.proto explains the fields. */
export type Owned = messages.Owned;
export type ChangeOwnerOptions = Omit<Init<messages.ChangeOwnerRequest>, 'owner'> & CallOptions;

export class Owners {
  readonly #connection: Connection;

  constructor(connection: Connection) {
    this.#connection = connection;
  }

  async list(options: CallOptions = {}): Promise<readonly Owned[]> {
    return (await this.#connection.unary(methods.ListOwned, {}, { ...bounds(options), idempotent: true })).items;
  }

  /** Gives what `owner` has to `newOwner`, by default the caller, and returns what was given. */
  async change(owner: string, options: ChangeOwnerOptions = {}): Promise<readonly Owned[]> {
    const { newOwner, kind, name } = options;
    const how = { ...bounds(options), idempotent: false };
    return (await this.#connection.unary(methods.ChangeOwner, { owner, newOwner, kind, name }, how)).items;
  }
}
