/** The context in which a command is applied, and common rejections. */
import type { ErrorFacts, Reason } from '../../../lib/base/errors.js';
import type { HeaderField, HeaderReader } from '../../../lib/base/header-reader.js';
import type { Lsn } from '../../../lib/base/ids.js';
import { topicOfStream } from '../../../lib/base/shards.js';
import type { StateTransaction } from '../../../lib/base/state-machine.js';
import type { ClearingWork } from '../state/clearing-work.js';
import type { ProducerTable } from '../state/producer-table.js';
import type { SegmentTable } from '../state/segment-table.js';
import { otherEpoch, viewOf, type StreamState, type StreamTable } from '../state/stream-table.js';
import type { AppendCommand } from './commands.js';
import type { RefusedResult, StreamsResult } from '../common/types.js';

export interface ApplyContext {
  readonly lsn: Lsn;
  /** The entry's time, which is the leader's stamp, or later; see commands/entry-time.ts. */
  readonly timeMs: number;
  readonly transaction: StateTransaction;
  readonly streams: StreamTable;
  readonly producers: ProducerTable;
  readonly segments: SegmentTable;
  readonly clearing: ClearingWork;
}

/** Everything about one command. codec.ts lists the definitions. */
export interface CommandDefinition<Command> {
  /** The type number in the entry envelope. A number is never reused for another command. */
  readonly type: number;
  readonly version: number;
  /** A new command gets the next level, and `supportedFeatureLevel` is raised to it. */
  readonly sinceFeatureLevel: number;
  readonly hasPayload?: true;
  /** Returns the header fields that follow the version and the time. */
  encode(command: Command): readonly HeaderField[];
  /** @throws InvariantViolation */
  decode(header: HeaderReader, payload: Uint8Array): Command;
  apply(command: Command, context: ApplyContext): StreamsResult;
}

export function refused(reason: Reason, message: string, facts: ErrorFacts = {}): RefusedResult {
  return { type: 'refused', reason, message, facts };
}

export function streamGone(streamId: number): RefusedResult {
  return refused('STREAM_NOT_FOUND', 'The stream was deleted.', { stream_id: streamId });
}

/** Makes the `apply` of a command that names its stream by id. The command is refused if that stream was deleted. */
export function onStream<Command extends { readonly streamId: number }>(
  apply: (stream: StreamState, command: Command, context: ApplyContext) => StreamsResult,
): CommandDefinition<Command>['apply'] {
  return (command, context) => {
    const stream = context.streams.applyingById(command.streamId);
    return stream === undefined ? streamGone(command.streamId) : apply(stream, command, context);
  };
}

/** Stores the changed stream, and returns the result that shows it. */
export function storeUpdated(stream: StreamState, { streams, transaction }: ApplyContext): StreamsResult {
  streams.store(stream, transaction);
  return { type: 'stream-updated', stream: viewOf(stream) };
}

export function overtaken(name: string): RefusedResult {
  return refused('TOPIC_CHANGE_INTERRUPTED', `${JSON.stringify(name)} was changed concurrently by another request.`);
}

export function isShard({ name }: StreamState, command: 'update' | 'delete'): RefusedResult {
  const topic = topicOfStream(name);
  const [what, method] =
    command === 'update' ? ['have one configuration', 'UpdateTopic'] : ['are deleted together', 'DeleteTopic'];
  return refused(
    'STREAM_IS_SHARD',
    `Topic ${JSON.stringify(topic)} has several shards, which ${what}: ` +
      `use \`logboom topic ${command} ${topic}\` (${method}).`,
    { stream: name, topic },
  );
}

export function epochMismatch(stream: StreamState, expectedEpoch: number): RefusedResult {
  const { reason, message, facts } = otherEpoch(viewOf(stream), `not the expected ${expectedEpoch}`, expectedEpoch);
  return refused(reason, message, facts);
}

export function fencingMismatch(stream: StreamState): RefusedResult {
  const isFenced = stream.fencingToken !== '';
  const carried = isFenced ? 'another fencing token' : 'no fencing token';
  return refused('FENCING_TOKEN_MISMATCH', `Stream ${JSON.stringify(stream.name)} carries ${carried}.`, {
    has_fencing_token: String(isFenced),
  });
}

export function shardClosed({ name }: StreamState): RefusedResult {
  const topic = topicOfStream(name);
  const message = `Topic ${JSON.stringify(topic)} was empty, and is about to be deleted. Nothing was stored; try again.`;
  return refused('TOPIC_CHANGE_INTERRUPTED', message, { stream: name, topic });
}

/** Checks that the stream is open, then the expected epoch, then the fencing token. The tokens must be equal; no token matches only no token. */
export function unmetCondition(
  stream: StreamState,
  { expectedEpoch, fencingToken = '' }: Pick<AppendCommand, 'expectedEpoch' | 'fencingToken'>,
): RefusedResult | undefined {
  if (stream.isClosed) return shardClosed(stream);
  if (expectedEpoch !== undefined && expectedEpoch !== stream.epoch) return epochMismatch(stream, expectedEpoch);
  return fencingToken === stream.fencingToken ? undefined : fencingMismatch(stream);
}

export function producerLimitReached(stream: StreamState, producersMax: number): RefusedResult {
  return refused('PRODUCER_LIMIT_REACHED', `The stream has ${stream.producerCount} producers, which is the limit.`, {
    producers_max: producersMax,
  });
}
