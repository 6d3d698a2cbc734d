/** The tokens, roles and users that the cluster stores: `client.access`. */
import { systemStreams } from '../../lib/base/shards.js';
import type { Init } from '../../lib/proto/codec.js';
import type * as messages from '../../lib/proto/generated/logboom/v1/access.js';
import { methods } from '../../lib/proto/methods.js';
import type { CallOptions, Connection } from '../routing/connection.js';
import { tableCall, type TableCall } from './table-calls.js';

/** proto/logboom/v1/access.proto explains the fields. */
export type Rights = Init<messages.Rights>;
export type AccessChange = messages.AccessChange;
export type AccessRole = messages.AccessRole;
export type TokenInfo = messages.TokenInfo;
export type UserInfo = messages.UserInfo;
export type CallerInfo = messages.WhoAmIResponse;

/** All but `whoAmI` need the right `access` on the cluster. An unknown name gives ACCESS_NOT_FOUND. */
export class Access {
  readonly #call: TableCall;

  constructor(connection: Connection) {
    this.#call = tableCall(connection, systemStreams.access, 'stored tokens, roles or users');
  }

  /** The token cannot be shown again. @throws LogboomError TOKEN_NAME_TAKEN, ACCESS_LIMIT_REACHED */
  async createToken(
    name: string,
    rights: Rights,
    options: CallOptions & { readonly expiresUnixMs?: number | undefined } = {},
  ): Promise<AccessChange & { readonly token: string }> {
    const request = { name, rights, expiresUnixMs: options.expiresUnixMs };
    const { token, change } = await this.#call(methods.CreateToken, request, options, false);
    return { token, ...(change as AccessChange) };
  }

  /** Returns the cluster's tokens, and those of one node's tokens file. */
  async listTokens(options: CallOptions = {}): Promise<readonly TokenInfo[]> {
    return (await this.#call(methods.ListTokens, {}, options)).tokens;
  }

  async revokeToken(name: string, options: CallOptions = {}): Promise<AccessChange> {
    return (await this.#call(methods.RevokeToken, { name }, options, false)).change as AccessChange;
  }

  /** Creates or replaces the role. */
  async setRole(role: Init<AccessRole>, options: CallOptions = {}): Promise<AccessChange> {
    return (await this.#call(methods.SetRole, { role }, options)).change as AccessChange;
  }

  async listRoles(options: CallOptions = {}): Promise<readonly AccessRole[]> {
    return (await this.#call(methods.ListRoles, {}, options)).roles;
  }

  async deleteRole(name: string, options: CallOptions = {}): Promise<AccessChange> {
    return (await this.#call(methods.DeleteRole, { name }, options, false)).change as AccessChange;
  }

  async listUsers(options: CallOptions = {}): Promise<readonly UserInfo[]> {
    return (await this.#call(methods.ListUsers, {}, options)).users;
  }

  async signOutUser(name: string, options: CallOptions = {}): Promise<AccessChange> {
    return (await this.#call(methods.SignOutUser, { name }, options)).change as AccessChange;
  }

  /** Ends the user's sign-ins, and stops their rules. */
  async removeUser(name: string, options: CallOptions = {}): Promise<AccessChange> {
    return (await this.#call(methods.RemoveUser, { name }, options, false)).change as AccessChange;
  }

  whoAmI(options: CallOptions = {}): Promise<CallerInfo> {
    return this.#call(methods.WhoAmI, {}, options);
  }
}
