/** What a node gives each listener for senders, and asks of it. */
import type { TlsOptions } from 'node:tls';
import type { Api } from '../../../server/api/api.js';
import type { Authenticator } from '../../../server/auth/authenticator.js';
import type { Environment } from '../../../lib/base/ports/environment.js';
import type { Configuration } from '../../../server/config/index.js';
import type { ExternalGroups } from '../../groups/external-groups.js';
import type { Sink } from '../../ingest/sink.js';
import type { Workers } from '../../../lib/platform/worker-pool.js';
import type { Sql } from '../../sql/common/sql.js';

export interface ListenerParts {
  readonly environment: Environment;
  readonly configuration: Configuration;
  readonly api: Api;
  readonly groups: ExternalGroups;
  readonly sql: Sql;
  readonly sink: Sink;
  readonly workers: Workers;
  /** For the results of queries, so that they hold up no sender. */
  readonly queryWorkers: Workers;
  readonly authenticator: Authenticator;
  /** The node's certificate (`tls.*`); undefined when it has none. */
  readonly tls: ListenerTls | undefined;
  readonly isReady: () => boolean;
  readonly version: string;
}

export interface ListenerTls {
  /** For `createServer`, and for `setSecureContext` after a renewal. They demand a client certificate where `tls.clientCaFile` is set. */
  options(): TlsOptions;
  onRenewal(callback: () => void): void;
}

export interface Listener {
  /**
   * Listens; answers the address as users write it, such as `http://127.0.0.1:7403`.
   *
   * @throws LogboomError ADDRESS_IN_USE, CONFIGURATION_INVALID
   */
  run(): Promise<string>;
  /** Takes nothing new; resolves when what it has received is stored and answered. The node waits `shutdown.drainMs` at most. */
  drain(): Promise<void>;
  /** Closes every connection at once. Also called after a `run` that failed. */
  stop(): Promise<void> | void;
}
