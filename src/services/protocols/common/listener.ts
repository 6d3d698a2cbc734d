/** The contract between a node and its protocol listeners. */
import type { TlsOptions } from 'node:tls';
import type { Api } from '../../../server/api/for-protocols.js';
import type { Authenticator } from '../../../server/auth/authenticator.js';
import type { Environment } from '../../../lib/base/ports/environment.js';
import type { Configuration } from '../../../server/config/index.js';
import type { SignInFlow } from '../../access/sign-in/flow.js';
import type { ExternalGroups } from '../../groups/external-groups.js';
import type { Sink } from '../../ingest/sink.js';
import type { Workers } from '../../../lib/platform/worker-pool.js';
import type { SqlEngine } from '../../sql/common/sql.js';

export interface ListenerParts {
  readonly environment: Environment;
  readonly configuration: Configuration;
  readonly api: Api;
  readonly groups: ExternalGroups;
  readonly sql: SqlEngine;
  readonly sink: Sink;
  readonly workers: Workers;
  /** The pool that renders query results. It is separate, so that rendering does not delay senders. */
  readonly queryWorkers: Workers;
  readonly authenticator: Authenticator;
  /** This is undefined without `oidc.issuer`. */
  readonly signIn?: SignInFlow | undefined;
  /** The node's certificate (`tls.*`); undefined when it has none. */
  readonly tls: ListenerTls | undefined;
  readonly isReady: () => boolean;
  readonly version: string;
}

export interface ListenerTls {
  /**
   * Returns the options for `createServer`, and for `setSecureContext` after a renewal. They demand a client
   * certificate where `tls.clientCaFile` is set.
   */
  options(): TlsOptions;
  onRenewal(callback: () => void): void;
}

export interface Listener {
  /**
   * Starts listening, and returns the address as users write it, such as `http://127.0.0.1:7403`.
   *
   * @throws LogboomError ADDRESS_IN_USE, CONFIGURATION_INVALID
   */
  run(): Promise<string>;
  /**
   * Stops accepting requests, and resolves when those received are stored and answered. The node waits at most
   * `shutdown.drainMs`.
   */
  drain(): Promise<void>;
  /** Closes every connection at once. The node also calls this after a `run` that failed. */
  stop(): Promise<void> | void;
}
