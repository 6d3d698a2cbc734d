/** Dashboards and saved searches: `client.views`. */
import { systemStreams } from '../../lib/base/shards.js';
import type { Init } from '../../lib/proto/codec.js';
import type * as messages from '../../lib/proto/generated/logboom/v1/dashboards.js';
import { methods } from '../../lib/proto/methods.js';
import type { CallOptions, Connection } from '../routing/connection.js';
import { tableCall, type TableCall } from './table-calls.js';

/** proto/logboom/v1/dashboards.proto explains the fields. */
export type SavedView = Init<messages.SavedView>;
export type ViewStatus = messages.ViewStatus & { readonly view: messages.SavedView };
export type ViewChange = messages.ViewChange;
export type ApplyViewsOptions = Omit<Init<messages.ApplyViewsRequest>, 'views'> & CallOptions;

export class Views {
  readonly #call: TableCall;

  constructor(connection: Connection) {
    this.#call = tableCall(connection, systemStreams.dashboards, 'dashboards');
  }

  /** Stores all of the views or none. @throws LogboomError VIEW_INVALID, VIEW_CONFLICT, VIEW_LIMIT_REACHED */
  async apply(views: readonly SavedView[], options: ApplyViewsOptions = {}): Promise<readonly ViewChange[]> {
    const { fromFile, force, dryRun } = options;
    return (await this.#call(methods.ApplyViews, { views, fromFile, force, dryRun }, options)).changes;
  }

  /** Returns the views that the token may see, without their panels. */
  async list(options: CallOptions = {}): Promise<readonly ViewStatus[]> {
    return (await this.#call(methods.ListViews, {}, options)).views as readonly ViewStatus[];
  }

  /** `kind` is `dashboard` or `search`. @throws LogboomError VIEW_NOT_FOUND */
  async get(kind: string, name: string, options: CallOptions = {}): Promise<ViewStatus> {
    return (await this.#call(methods.GetView, { kind, name }, options)).status as ViewStatus;
  }

  /**
   * Returns the present version, and then the earlier ones that the token may see, newest first. To go back to one, apply it
   * with the present `version`. @throws LogboomError VIEW_NOT_FOUND
   */
  async history(
    kind: string,
    name: string,
    options: CallOptions = {},
  ): Promise<readonly [ViewStatus, ...ViewStatus[]]> {
    const { status, earlier } = await this.#call(methods.GetView, { kind, name, withEarlier: true }, options);
    return [status as ViewStatus, ...(earlier as ViewStatus[])];
  }

  /**
   * Earlier versions with a panel that the token may not see stay. If there are any, `onKept` gets their number.
   *
   * @throws LogboomError VIEW_NOT_FOUND, and VIEW_CONFLICT if `version` is given and is not the view's
   */
  async delete(
    kind: string,
    name: string,
    options: CallOptions & { readonly version?: string; readonly onKept?: (versions: number) => void } = {},
  ): Promise<void> {
    const request = { kind, name, version: options.version };
    const { keptVersions = 0 } = await this.#call(methods.DeleteView, request, options, false);
    if (keptVersions > 0) options.onKept?.(keptVersions);
  }
}
