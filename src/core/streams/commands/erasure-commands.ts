/** The commands of erasure. They change no batch: readers and the sealer go by the marks. */
import { thirdFeatureLevel } from '../../../lib/base/feature-level.js';
import { isSystemStream } from '../../../lib/base/shards.js';
import { onStream, refused, type ApplyContext, type CommandDefinition } from './apply-context.js';
import type { EraseRecordsCommand, ForgetErasedCommand } from './commands.js';
import { erasureLimits } from '../common/erasures.js';
import type { RefusedResult } from '../common/types.js';
import { encodeMarkValue } from '../format/erasure-values.js';
import { encodeNumberValue } from '../format/index-values.js';
import { erasureMarkKey, lastErasureKey } from '../format/keys.js';
import { hasBytes } from '../state/marked-bytes.js';
import type { StreamState } from '../state/stream-table.js';

export const eraseRecords: CommandDefinition<EraseRecordsCommand> = {
  type: 23,
  version: 1,
  sinceFeatureLevel: thirdFeatureLevel,
  encode: (command) => [command.streamId, command.ranges],
  decode: (header) => ({ type: 'erase-records', streamId: header.integer(), ranges: header.integers() }),
  apply: onStream((stream, command, context) => {
    const { lsn, streams, segments, transaction } = context;
    const refusal = refusalOf(command.ranges, stream);
    if (refusal !== undefined) return refusal;
    // No query finds records that retention has deleted, but a segment holds them until its last record expires. A
    // segment that is being built may hold them too.
    const mayHoldExpired =
      segments.hasBegun || (segments.applying(stream.id).runs[0]?.fromSeq ?? Infinity) < stream.firstSeq;
    const ranges = joined(
      mayHoldExpired && stream.firstSeq > 0 ? [0, stream.firstSeq, ...command.ranges] : command.ranges,
    );
    const { marks } = stream.erasures;
    stream.erasures = { lastLsn: lsn, marks: ranges.length > 0 ? [...marks, { lsn, ranges }] : marks };
    if (ranges.length > 0) transaction.putIndex(erasureMarkKey(stream.id, lsn), encodeMarkValue(ranges));
    transaction.putIndex(lastErasureKey(stream.id), encodeNumberValue(lsn));
    streams.changed(stream);
    return { type: 'records-erased', lsn };
  }),
};

function refusalOf(ranges: readonly number[], { name, nextSeq, erasures }: StreamState): RefusedResult | undefined {
  const { rangesMax, marksMax } = erasureLimits;
  if (isSystemStream(name)) return refused('INVALID_ARGUMENT', 'Records of a system stream cannot be erased.');
  const isAscending = ranges.every((seq, at) => at === 0 || seq >= (ranges[at - 1] as number) + (at % 2));
  if (ranges.length % 2 !== 0 || ranges.length > 2 * rangesMax || !isAscending)
    return refused('INVALID_ARGUMENT', `An erasure takes up to ${rangesMax} ascending ranges of seqs at a time.`);
  const endSeq = ranges.at(-1) ?? 0;
  if (endSeq > nextSeq) {
    return refused('SEQ_BEYOND_END', `Seq ${endSeq - 1} cannot be erased: the stream ends below ${nextSeq}.`, {
      seq: endSeq - 1,
      next_seq: nextSeq,
    });
  }
  if (erasures.marks.length < marksMax) return undefined;
  return refused(
    'ERASURE_PENDING',
    `Stream ${JSON.stringify(name)} has too many erased records whose bytes are not removed yet. ` +
      'Wait until `logboom erase list` shows the earlier erasures as done, and ask again.',
    { marks_max: marksMax },
  );
}

/** Merges the ranges that overlap or touch. Their starts must ascend. */
function joined(ranges: readonly number[]): number[] {
  const apart: number[] = [];
  for (let at = 0; at < ranges.length; at += 2) {
    const from = ranges[at] as number;
    const to = ranges[at + 1] as number;
    const end = apart.at(-1) ?? -1;
    if (from > end) apart.push(from, to);
    else apart[apart.length - 1] = Math.max(end, to);
  }
  return apart;
}

export const forgetErased: CommandDefinition<ForgetErasedCommand> = {
  type: 24,
  version: 1,
  sinceFeatureLevel: thirdFeatureLevel,
  encode: (command) => [command.streamId, command.lsn],
  decode: (header) => ({ type: 'forget-erased', streamId: header.integer(), lsn: header.integer() }),
  /** Refuses to drop a mark whose records are still in the logical state, because the records would become readable again. */
  apply: onStream((stream, { lsn }, context) => {
    const { streams, segments, transaction } = context;
    const { lastLsn, marks } = stream.erasures;
    const forgotten = marks.filter((mark) => mark.lsn <= lsn);
    if (forgotten.some((mark) => hasBytes(mark, stream, segments.applying(stream.id))))
      return refused('ERASURE_PENDING', 'The erased records are not rewritten yet.');
    for (const mark of forgotten) transaction.deleteIndex(erasureMarkKey(stream.id, mark.lsn));
    stream.erasures = { lastLsn, marks: marks.slice(forgotten.length) };
    streams.changed(stream);
    return { type: 'erased-forgotten' };
  }),
};

export function removeErasures({ id, erasures }: StreamState, { transaction }: ApplyContext): void {
  for (const mark of erasures.marks) transaction.deleteIndex(erasureMarkKey(id, mark.lsn));
  if (erasures.lastLsn > 0) transaction.deleteIndex(lastErasureKey(id));
}
