import { wrongType } from '../wire/input.js';
import type { LogRecord } from '../wire/records.js';

/** One shard of a topic, as long as a member owns it. */
export interface OwnedShard {
  readonly topic: string;
  readonly shard: number;
  /** The generation rises whenever the shard gets an owner or is reset. */
  readonly generation: number;
  /** The record that the loop gets next. */
  readonly nextSeq: number;
}

/** Records that retention deleted before the group got them. */
export interface RecordLoss {
  readonly topic: string;
  readonly shard: number;
  readonly firstSeq: number;
  /** The first record after the lost ones. */
  readonly nextSeq: number;
}

/** Consecutive records of one shard; at least one. */
export interface ConsumedPage {
  readonly topic: string;
  readonly shard: number;
  readonly records: readonly LogRecord[];
}

export interface ConsumeOptions {
  readonly group: string;
  /** Where the group begins in a shard that has no checkpoint; `oldest` by default. */
  readonly start?: 'oldest' | 'newest' | undefined;
  /**
   * With `auto`, the default, a record counts as processed when the loop asks for the next one. With `manual` only
   * `commit` and `markProcessed` say so.
   */
  readonly commit?: 'auto' | 'manual' | undefined;
  /** How often the processed positions are committed; 1,000 ms by default. */
  readonly commitIntervalMs?: number | undefined;
  /** A member that the coordinator has not heard for so long loses its shards; 10,000 ms by default. */
  readonly sessionTimeoutMs?: number | undefined;
  /** A member whose loop takes longer over one record or page leaves the group until it goes on; 300,000 ms by default. */
  readonly processingTimeoutMs?: number | undefined;
  /**
   * The compressed size of the prefetched batches of all shards; 64 MiB by default, and at least 512 KiB for each
   * shard.
   */
  readonly bufferBytes?: number | undefined;
  /** Ends the loop when the group has got all that the topics held when the loop began. */
  readonly untilEnd?: boolean | undefined;
  /** A name that the group's description shows for this member. */
  readonly clientId?: string | undefined;
  /** Aborting works like `stop()`, but the loop then throws the signal's reason. */
  readonly signal?: AbortSignal | undefined;
  /** Called in the place of the lost records, which the group then skips. Without it the loop throws RECORD_TRIMMED. */
  readonly onLoss?: ((loss: RecordLoss) => void | Promise<void>) | undefined;
  /** Called before the first record of shards that are new to the member. */
  readonly onAssign?: ((shards: readonly OwnedShard[]) => void) | undefined;
  /**
   * Called between two passes of the loop, and awaited, before the member gives shards up: the last chance to commit by hand.
   * It is not called after `break`, a throw or `close()`.
   */
  readonly onRevoke?: ((shards: readonly OwnedShard[]) => void | Promise<void>) | undefined;
  /** Called when the coordinator or a shard does not respond; the consumer goes on trying. */
  readonly onInterruption?: ((error: Error) => void) | undefined;
  /** Called when the coordinator and all shards respond again. */
  readonly onResumption?: (() => void) | undefined;
}

const defaults = {
  commitIntervalMs: 1000,
  sessionTimeoutMs: 10_000,
  processingTimeoutMs: 300_000,
  bufferBytes: 64 * 1024 * 1024,
};

export type ConsumerSettings = ConsumeOptions &
  Readonly<typeof defaults> & {
    readonly topics: readonly string[];
  };

/** @throws TypeError or RangeError */
export function consumerSettings(topics: string | readonly string[], options: ConsumeOptions): ConsumerSettings {
  const names =
    typeof topics !== 'string' && Symbol.iterator in Object(topics) ? [...new Set(topics)] : [topics as string];
  for (const name of names)
    if (typeof name !== 'string')
      throw wrongType('a topic', 'a name', name, 'for a pattern, filter the names of topics.list()');
  if (typeof options.group !== 'string') throw wrongType('group', 'a string', options.group, "it is Kafka's groupId");
  if (names.length === 0) throw new RangeError('no topic is given');
  checkChoice('start', options.start, ['oldest', 'newest']);
  checkChoice('commit', options.commit, ['auto', 'manual']);
  const numbers = { ...defaults };
  for (const name of Object.keys(defaults) as (keyof typeof defaults)[]) {
    const given = options[name] ?? defaults[name];
    if (!(given >= 1)) throw new RangeError(`${name} must be at least 1, not ${given}`);
    numbers[name] = Math.floor(given);
  }
  return { ...options, ...numbers, topics: names };
}

function checkChoice(name: string, given: string | undefined, choices: readonly string[]): void {
  if (given !== undefined && !choices.includes(given))
    throw new RangeError(`${name} must be ${choices.join(' or ')}, not ${given}`);
}
