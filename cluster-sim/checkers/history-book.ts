/**
 * Every batch and segment that a log has ever had, as a server that never seals would know them. Each result of apply is held
 * against that, so an answer that depends on what is sealed is found at its entry.
 */
import { decodeCommand } from '../../src/core/streams/commands/codec.js';
import type {
  AppendCommand,
  SealedSegment,
  StreamConfig,
  StreamsCommand,
  StreamsResult,
} from '../../src/core/streams/index.js';
import { isOfStore } from '../state/draw-state.js';
import { isSystemStream } from '../../src/lib/base/shards.js';
import type { LocalLimits } from '../plan.js';
import type { Verdict } from './verdict.js';

export interface KnownBatch {
  readonly lsn: number;
  readonly firstSeq: number;
  readonly recordCount: number;
  readonly contentCrc: number;
  readonly textBytes?: number;
  /** The stored bytes of all batches before it. */
  readonly bytesBefore: number;
  /** As readers see it, after all resets. */
  appendTimeMs: number;
  /** Some of its records are, so it no longer has the checksum that it was sent with. */
  isErased?: boolean;
}

export class KnownStream {
  name = '';
  /** Undefined for a system stream, which its owner cuts, and after a change, because a leader may still act on the old one. */
  retention: { readonly retentionBytes: number; readonly retentionAgeMs: number } | undefined;
  /** The local limits from each LSN on, ascending. */
  readonly limits: ({ readonly lsn: number } & LocalLimits)[] = [];
  /** Each has set the times of the batches before it back to at most `timeMs`. */
  readonly resets: { readonly lsn: number; readonly timeMs: number }[] = [];
  /** The retained ones. */
  batches: KnownBatch[] = [];
  nextSeq = 0;
  bytesThrough = 0;
  /** By producer id. */
  readonly epochs = new Map<string, number>();
  /** By producer id and first record number. */
  readonly numbered = new Map<string, KnownBatch>();
  /** Those that are not retired, ascending. */
  segments: KnownSegment[] = [];

  noteLimits(lsn: number, { localAgeMs = 0, localBytes = 0 }: StreamConfig): void {
    this.limits.push({ lsn, localAgeMs, localBytes });
  }

  /** A stored batch's time as readers see it at an LSN, or now. A replica that is behind has batches that `batches` has lost. */
  timeOf(stored: Pick<KnownBatch, 'lsn' | 'appendTimeMs'>, atLsn = Infinity): number {
    const resets = this.resets.filter(({ lsn }) => stored.lsn < lsn && lsn <= atLsn);
    return Math.min(stored.appendTimeMs, ...resets.map(({ timeMs }) => timeMs));
  }

  get firstSeq(): number {
    return this.batches[0]?.firstSeq ?? this.nextSeq;
  }

  get storedBytes(): number {
    return this.bytesThrough - (this.batches[0]?.bytesBefore ?? this.bytesThrough);
  }

  /** The batches that no segment holds. */
  get tail(): readonly KnownBatch[] {
    const sealedSeq = this.segments.at(-1)?.toSeq ?? 0;
    return this.batches.filter(({ firstSeq }) => firstSeq >= sealedSeq);
  }
}

export interface KnownSegment extends SealedSegment {
  readonly partitionId: number;
}

export class PartitionHistory {
  /** Of the last command. */
  lsn = 0;
  readonly streams = new Map<number, KnownStream>();
  /** The deleted ones too. */
  readonly allStreams = new Map<number, KnownStream>();
  readonly begun = new Set<number>();
  /** All that were ever sealed, by id. */
  readonly sealed = new Map<number, KnownSegment>();
  /** By id: the LSN that aborted or retired it. */
  readonly ended = new Map<number, number>();
  /** By LSN. */
  readonly answers = new Map<number, string>();

  /** The segments that the state names at an LSN, or now. */
  segmentsAt(lsn = this.lsn): KnownSegment[] {
    return [...this.sealed.values()].filter(
      ({ id, sealLsn }) => sealLsn <= lsn && lsn < (this.ended.get(id) ?? Infinity),
    );
  }
}

interface MergeWatcher {
  follow(command: StreamsCommand, step: Step): void;
  rewritten(segment: KnownSegment, old: KnownSegment): void;
  merged(segment: KnownSegment, parts: readonly KnownSegment[], partIds: readonly number[], stream: KnownStream): void;
}

export interface HistoryParts {
  readonly verdict: Verdict;
  /** No wall clock jumps, so a leader's time at a proposal is not before that of its decision. */
  readonly isTimeSteady: boolean;
  readonly count: (what: string) => void;
  readonly onBegun: (partitionId: number) => void;
  readonly onSealed: (segment: KnownSegment) => void;
  readonly merges?: () => MergeWatcher;
}

export interface AppliedEntry {
  readonly partitionId: number;
  readonly lsn: number;
  readonly entry: Uint8Array;
  readonly result: StreamsResult;
  /** What it has put into the index, which the state hash covers. Empty when another replica has applied it before. */
  readonly values: readonly Uint8Array[];
}

export interface Step extends AppliedEntry {
  readonly history: PartitionHistory;
  readonly stream: KnownStream;
  readonly timeMs: number;
}

export class HistoryBook {
  readonly partitions = new Map<number, PartitionHistory>();
  readonly #parts: HistoryParts;

  constructor(parts: HistoryParts) {
    this.#parts = parts;
  }

  of(partitionId: number): PartitionHistory {
    const history = this.partitions.get(partitionId) ?? new PartitionHistory();
    this.partitions.set(partitionId, history);
    return history;
  }

  /** For each entry on each replica. */
  applied(applied: AppliedEntry): void {
    const { partitionId, lsn, entry, result } = applied;
    const history = this.of(partitionId);
    const answer = answerOf(result);
    if (lsn <= history.lsn) {
      const first = history.answers.get(lsn);
      const what = (): string => `partition ${partitionId}: entry ${lsn} is answered "${answer}", and was "${first}"`;
      return this.#parts.verdict.require(answer === first, 'apply-needs-no-segment', what);
    }
    history.lsn = lsn;
    history.answers.set(lsn, answer);
    const { command, timeMs } = decodeCommand(entry);
    if (result.type === 'stream-created' && result.created) {
      const { id, name, config } = result.stream;
      // The owners of these streams delete records themselves.
      const retention = isSystemStream(name) || isOfStore(name) ? undefined : config;
      const created = Object.assign(new KnownStream(), { name, retention });
      created.noteLimits(lsn, config);
      history.streams.set(id, created);
      history.allStreams.set(id, created);
    }
    if (command.type === 'abort-segments') return this.#aborted(history, command.ids);
    const streamId = 'segment' in command ? command.segment.streamId : 'streamId' in command && command.streamId;
    const stream = history.streams.get(Number(streamId));
    if (command.type === 'seal-segment' && result.type === 'refused') this.#parts.count('seals refused');
    if (stream === undefined) return;
    const step = { ...applied, history, stream, timeMs };
    this.#parts.merges?.().follow(command, step);
    this.#follow(command, step);
    if (result.type === 'stream-deleted') history.streams.delete(Number(streamId));
  }

  #follow(command: StreamsCommand, step: Step): void {
    const { result, stream, history, lsn } = step;
    if (command.type === 'append') this.#appended(command, step);
    else if (result.type === 'refused') return;
    else if (command.type === 'seal-segment') this.#sealed(command.segment, step);
    else if (command.type === 'merge-segments') this.#merged(command.segment, command.partIds, step);
    else if (command.type === 'erase-records') this.#erased(command.ranges, stream);
    else if (command.type === 'set-first-seq') this.#retained(command.firstSeq, step);
    else if (command.type === 'reset-time') this.#reset(Math.max(step.timeMs, command.callerTimeMs), step);
    else if (command.type === 'drop-producers') for (const id of command.producerIds) stream.epochs.delete(id);
    else if (result.type === 'stream-updated') this.#updated(result.stream.config, step);
    else if (result.type === 'stream-deleted') this.#retire(Infinity, step, 'segments of deleted streams');
    else if (result.type === 'segment-begun') {
      history.begun.add(lsn);
      this.#parts.onBegun(step.partitionId);
    }
  }

  #updated(config: StreamConfig, { stream, lsn }: Step): void {
    const { retentionBytes, retentionAgeMs } = stream.retention ?? {};
    if (retentionBytes !== config.retentionBytes || retentionAgeMs !== config.retentionAgeMs)
      stream.retention = undefined;
    stream.noteLimits(lsn, config);
  }

  #appended(command: AppendCommand, step: Step): void {
    const { stream, result, lsn } = step;
    const { producer, recordCount, contentCrc } = command;
    const number = `${producer?.id}/${producer?.firstRecordNumber}`;
    const original = stream.numbered.get(number);
    if (original !== undefined && original.firstSeq >= stream.firstSeq) this.#repeated(command, original, step);
    // A receipt outlasts the retention of its batch.
    else if (command.id === undefined)
      this.#require(result.type !== 'appended' || !result.repeated, step, () => 'it repeats no retained batch');
    if (result.type !== 'appended') return;
    if (producer !== undefined) {
      const epoch = stream.epochs.get(producer.id) ?? 0;
      this.#require(producer.epoch >= epoch, step, () => `epoch ${producer.epoch} was fenced by ${epoch}`);
      stream.epochs.set(producer.id, producer.epoch);
    }
    if (result.repeated) return;
    const { firstSeq, appendTimeMs } = result;
    this.#require(firstSeq === stream.nextSeq, step, () => `the stream ends at seq ${stream.nextSeq}`);
    const sizes = { textBytes: command.uncompressedBytes, bytesBefore: stream.bytesThrough };
    const batch = { lsn, firstSeq, recordCount, contentCrc, appendTimeMs, ...sizes };
    stream.batches.push(batch);
    if (producer !== undefined) stream.numbered.set(number, batch);
    stream.nextSeq += recordCount;
    stream.bytesThrough += command.payload.length;
  }

  #repeated({ producer, recordCount, contentCrc }: AppendCommand, original: KnownBatch, step: Step): void {
    const { result, stream } = step;
    const isSame = original.recordCount === recordCount && original.contentCrc === contentCrc;
    const what = (): string => `its record numbers are those of ${JSON.stringify(original)}`;
    if (result.type === 'refused') {
      const isDenied = isSame ? ['PRODUCER_OVERLAP', 'PRODUCER_CONFLICT'].includes(result.reason) : false;
      return this.#require(!isDenied, step, what);
    }
    if (result.type !== 'appended') return;
    const { repeated, lsn, firstSeq, appendTimeMs } = result;
    const isOriginal = lsn === original.lsn && firstSeq === original.firstSeq && appendTimeMs === original.appendTimeMs;
    this.#require(isSame && repeated && isOriginal, step, what);
    if (firstSeq >= (stream.segments.at(-1)?.toSeq ?? 0)) return;
    this.#parts.count('repeats of sealed batches');
    if (producer && producer.epoch > (stream.epochs.get(producer.id) ?? 0)) {
      this.#parts.count('repeats of sealed batches with a higher epoch');
    }
  }

  /** A stream only grows between a leader's decision and its entry, so what was too much then is too much now. */
  #retained(firstSeq: number, step: Step): void {
    const { stream, timeMs } = step;
    const last = stream.batches.findLast((batch) => batch.firstSeq < firstSeq);
    if (last === undefined) return;
    this.#require(last.firstSeq + last.recordCount === firstSeq, step, () => `no batch begins at seq ${firstSeq}`);
    if (stream.retention !== undefined) {
      const { retentionBytes, retentionAgeMs } = stream.retention;
      const bytes = stream.bytesThrough - last.bytesBefore;
      const isOld = retentionAgeMs > 0 && (!this.#parts.isTimeSteady || last.appendTimeMs <= timeMs - retentionAgeMs);
      const what = (): string => `seq ${last.firstSeq} has neither expired, nor are ${bytes} bytes too many`;
      this.#require(isOld || (retentionBytes > 0 && bytes > retentionBytes), step, what);
    }
    stream.batches = stream.batches.filter((batch) => batch.firstSeq >= firstSeq);
    this.#retire(firstSeq, step, 'segments retired by retention');
    if ((stream.segments[0]?.fromSeq ?? Infinity) < firstSeq) this.#parts.count('first seqs set inside of a segment');
  }

  #retire(seq: number, { stream, history, lsn }: Step, counted: string): void {
    for (const { id } of stream.segments.filter(({ toSeq }) => toSeq <= seq)) {
      history.ended.set(id, lsn);
      this.#parts.count(counted);
    }
    stream.segments = stream.segments.filter(({ toSeq }) => toSeq > seq);
  }

  #erased(ranges: readonly number[], { batches }: KnownStream): void {
    for (let at = 0; at < ranges.length; at += 2) {
      const [from, to] = ranges.slice(at, at + 2) as [number, number];
      for (const batch of batches)
        if (batch.firstSeq < to && from < batch.firstSeq + batch.recordCount) batch.isErased = true;
    }
  }

  #reset(timeMs: number, { stream, lsn }: Step): void {
    stream.resets.push({ lsn, timeMs });
    const later = stream.batches.filter(({ appendTimeMs }) => appendTimeMs > timeMs);
    for (const batch of later) batch.appendTimeMs = timeMs;
    if ((later[0]?.firstSeq ?? Infinity) < (stream.segments.at(-1)?.toSeq ?? 0)) {
      this.#parts.count('times of sealed batches set back');
    }
  }

  #sealed(descriptor: SealedSegment, step: Step): void {
    const { history, stream, lsn } = step;
    const { id, fromSeq, toSeq, generation } = descriptor;
    const tailSeq = stream.segments.at(-1)?.toSeq;
    const follows = tailSeq === undefined ? fromSeq <= stream.firstSeq : fromSeq === tailSeq;
    const old = stream.segments.find((each) => each.fromSeq === fromSeq && each.toSeq === toSeq);
    const fits = generation === 0 ? follows : old?.generation === generation - 1;
    this.#require(fits, step, () => `segment ${id} leaves a gap`);
    const segment = this.#enter(descriptor, step);
    if (old === undefined) stream.segments.push(segment);
    else {
      stream.segments[stream.segments.indexOf(old)] = segment;
      history.ended.set(old.id, lsn);
      this.#parts.merges?.().rewritten(segment, old);
      this.#parts.count('segments rewritten');
      if ((segment.search?.version ?? 0) > (old.search?.version ?? 0)) this.#parts.count('segments reindexed');
    }
    this.#parts.count(segment.search === undefined ? 'plain segments sealed' : 'segments sealed in columns');
    if (old === undefined && fromSeq < stream.firstSeq)
      this.#parts.count('segments that retention overtook while they were built');
    this.#parts.onSealed(segment);
  }

  #merged(descriptor: SealedSegment, partIds: readonly number[], step: Step): void {
    const { history, stream, lsn } = step;
    const segment = this.#enter(descriptor, step);
    const parts = stream.segments.filter(({ fromSeq, toSeq }) => fromSeq < segment.toSeq && segment.fromSeq < toSeq);
    this.#parts.merges?.().merged(segment, parts, partIds, stream);
    stream.segments.splice(stream.segments.indexOf(parts[0] as KnownSegment), parts.length, segment);
    for (const { id } of parts) history.ended.set(id, lsn);
    this.#parts.onSealed(segment);
  }

  #enter(descriptor: SealedSegment, step: Step): KnownSegment {
    const { history, partitionId, lsn, values } = step;
    const { id, sha256 } = descriptor;
    this.#require(history.begun.delete(id), step, () => `segment ${id} is not begun`);
    this.#parts.verdict.require(
      values.some((value) => Buffer.from(value).includes(sha256)),
      'apply-needs-no-segment',
      () => `partition ${partitionId}: entry ${lsn} seals segment ${id}, and the hashed state does not get its hash`,
    );
    const segment = { ...descriptor, sealLsn: lsn, partitionId };
    history.sealed.set(id, segment);
    return segment;
  }

  #aborted(history: PartitionHistory, ids: readonly number[]): void {
    for (const id of ids.filter((each) => history.begun.delete(each))) {
      history.ended.set(id, history.lsn);
      this.#parts.count('segments aborted');
    }
  }

  #require(holds: boolean, { partitionId, lsn, result }: Step, but: () => string): void {
    const what = (): string => `partition ${partitionId}: entry ${lsn} is answered "${answerOf(result)}", but ${but()}`;
    this.#parts.verdict.require(holds, 'sealing-changes-no-answer', what);
  }
}

function answerOf(result: StreamsResult): string {
  if (result.type === 'refused') return result.reason;
  if (result.type !== 'appended') return result.type;
  return `${result.repeated ? 'repeat of ' : ''}seq ${result.firstSeq}, LSN ${result.lsn}, time ${result.appendTimeMs}`;
}
