/** The options of a client and of its appenders. */
import type { Logger } from '../lib/base/ports/logger.js';
import type { AppenderLimits } from './append/appender.js';
import type { Labels } from './append/labels.js';
import type { CredentialOptions } from './common/credentials.js';
import type { RetryOptions } from './common/retry.js';
import type { StaleOptions } from './wire/staleness.js';

export interface ClientOptions extends CredentialOptions {
  /**
   * The `host:port` of any node, or several separated by commas. The default is 127.0.0.1:7400. Further addresses help
   * with the first call, and when all nodes that the client has discovered have moved.
   */
  readonly address?: string | undefined;
  /** The addresses as a list. The next address is tried when one does not respond. */
  readonly addresses?: readonly string[] | undefined;
  /** How batches are compressed; `zstd` by default. Reading takes both. */
  readonly codec?: 'zstd' | 'none' | undefined;
  /** The timeout for a call, retries included, unless the call says otherwise; 10,000 ms by default. */
  readonly deadlineMs?: number | undefined;
  readonly retry?: Partial<RetryOptions> | undefined;
  /** The defaults of `search`, `sql`, `topics.get`, `topics.list` and `streams.list`. */
  readonly queryDefaults?: StaleOptions | undefined;
  /** Receives debug lines and warnings. Without it, a warning about a mistaken call goes to `process.emitWarning`. */
  readonly logger?: Logger | undefined;
  /** Returns a number in [0, 1), for the jitter of retries. */
  readonly random?: (() => number) | undefined;
}

export interface AppenderOptions extends Partial<AppenderLimits> {
  /**
   * The producer's identity. With an id, record numbers continue from the producer's position on the server. That
   * requires one live process per id, and input that can be replayed from that position: equal records that two
   * processes send under the same numbers are stored once, and acknowledged to both. Otherwise leave the id out. With
   * `takeOver`, the epoch is raised by a small random step, which fences earlier users of the id.
   *
   * Without an id, the appender generates one for its retries. `false` switches numbering off, and a lost connection
   * then leaves appends whose outcome is unknown.
   */
  readonly producer?: { readonly id: string; readonly epoch?: number; readonly takeOver?: boolean } | false | undefined;
  readonly fencingToken?: string | undefined;
  /** Append only as long as the stream's positions go on from here without records of others in between. */
  readonly expectedNextSeq?: number | undefined;
  readonly codec?: 'zstd' | 'none' | undefined;
  /** Every record gets these labels. They are stored once per batch. */
  readonly labels?: Labels | undefined;
  /** Aborting stops the appender, and rejects the pending records with the signal's reason. */
  readonly signal?: AbortSignal | undefined;
  /** Called when nothing could be stored for a second; the appender goes on trying until `giveUpAfterMs`. */
  readonly onInterruption?: ((error: Error) => void) | undefined;
  /** Called when records are stored again after an interruption. */
  readonly onResumption?: (() => void) | undefined;
}

/** The limits are those of each shard. */
export interface TopicAppenderOptions extends Omit<AppenderOptions, 'expectedNextSeq'> {
  /** Chooses the shard of records that have no key of their own, and that of a named producer that is new. */
  readonly key?: string | Uint8Array | undefined;
  /** The interval at which the number of shards is refreshed while records are appended. The default is 5,000 ms. */
  readonly refreshMs?: number | undefined;
}
