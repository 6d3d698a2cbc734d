/** Replays the frames of one segment: the partitions' state, and the index of the segment's entries. */
import { asLsn, asPartitionId, asTerm, noReplica, type Lsn, type PartitionId } from '../../lib/base/ids.js';
import {
  decodeCreated,
  decodeEntryHead,
  decodeHardState,
  decodePartitionState,
  decodeReset,
  decodeSegmentStart,
  decodeTrimPoint,
  FrameType,
  type PartitionState,
  type RawFrame,
  type SegmentStart,
} from './frame.js';
import type { HardState } from '../raft/types.js';
import type { WalSegment } from './segment.js';
import { sectionOf } from './segment-index.js';

type Mutable<Type> = { -readonly [Key in keyof Type]: Type[Key] };
export type MutablePartitionState = Mutable<PartitionState>;

export class SegmentReplay {
  private readonly segment: WalSegment;
  start: SegmentStart | undefined;
  readonly partitions = new Map<PartitionId, MutablePartitionState>();
  /** The last LSN of each partition at the start of the segment. */
  readonly atStart = new Map<PartitionId, Lsn>();

  constructor(segment: WalSegment) {
    this.segment = segment;
  }

  /**
   * Replays the frames of an intact group. Their checksums are valid, so the disk is not the cause of an invalid frame,
   * but it is still rejected as corruption.
   */
  group(frames: readonly RawFrame[]): void {
    for (const frame of frames) {
      const problem = this.frame(frame);
      if (problem !== undefined) throw this.segment.corrupt(frame.offset, problem);
    }
    if (this.start?.partitions !== this.atStart.size) {
      throw this.segment.corrupt(
        frames[0]?.offset ?? 0,
        `the state of ${this.atStart.size} partitions at its start, not of ${this.start?.partitions ?? 'unknown'}`,
      );
    }
  }

  finish(): void {
    let bytes = 0;
    for (const section of this.segment.index.values()) bytes += section.encodedBytes;
    this.segment.indexBytes = bytes;
  }

  /** Applies the frame. Returns a description of the problem if the frame is invalid. */
  private frame(frame: RawFrame): string | undefined {
    if (frame.type === FrameType.segmentStart) {
      const start = decodeSegmentStart(frame);
      if (start === undefined || this.start !== undefined) return 'an invalid segment start';
      this.start = start;
      return undefined;
    }
    if (this.start === undefined) return 'the first frame is not a segment start';
    const partition = asPartitionId(frame.partition);
    const state = this.partitions.get(partition);
    if (frame.type === FrameType.partitionState || frame.type === FrameType.created) {
      return state === undefined ? this.appear(frame, partition) : `partition ${partition} appears twice`;
    }
    if (state === undefined) return `partition ${partition} is not known here`;
    switch (frame.type) {
      case FrameType.entry:
        return this.entry(frame, partition, state);
      case FrameType.hardState: {
        const hardState = decodeHardState(frame);
        if (hardState === undefined || hardState.commit > state.lastLsn) return 'an invalid hard state';
        state.hardState = hardState;
        return undefined;
      }
      case FrameType.trimPoint: {
        const trim = decodeTrimPoint(frame);
        if (trim === undefined || trim.lsn > state.lastLsn) return 'an invalid trim point';
        Object.assign(state, { trimPoint: trim.lsn, trimTerm: trim.term, confState: trim.confState });
        return undefined;
      }
      case FrameType.removed:
        this.partitions.delete(partition);
        sectionOf(this.segment.index, partition).forget();
        return undefined;
      case FrameType.reset:
        return this.reset(frame, partition, state);
      default:
        return `a frame of the unknown type ${frame.type}`;
    }
  }

  private appear(frame: RawFrame, partition: PartitionId): string | undefined {
    if (frame.type === FrameType.partitionState) {
      const state = decodePartitionState(frame);
      if (state === undefined || frame.group !== 1) return 'an invalid partition state';
      this.partitions.set(partition, { ...state });
      this.atStart.set(partition, state.lastLsn);
      return undefined;
    }
    const created = decodeCreated(frame);
    if (created === undefined) return 'an invalid partition creation';
    this.partitions.set(partition, initialState(created.replicaId, created.confState));
    sectionOf(this.segment.index, partition).forget();
    return undefined;
  }

  private entry(frame: RawFrame, partition: PartitionId, state: MutablePartitionState): string | undefined {
    const head = decodeEntryHead(frame);
    if (head === undefined) return 'an invalid entry';
    const { lsn, term, commit, dataBytes } = head;
    if (lsn <= state.trimPoint || lsn > state.lastLsn + 1) {
      return `partition ${partition}: entry ${lsn} after trim point ${state.trimPoint} and last entry ${state.lastLsn}`;
    }
    state.lastLsn = lsn;
    state.lastTerm = term;
    if (commit > state.hardState.commit) state.hardState = withCommit(state.hardState, commit);
    sectionOf(this.segment.index, partition).append(lsn, term, frame.offset, dataBytes);
    return undefined;
  }

  private reset(frame: RawFrame, partition: PartitionId, state: MutablePartitionState): string | undefined {
    const reset = decodeReset(frame);
    if (reset === undefined) return 'an invalid reset';
    const { lsn, term, hardState, confState } = reset;
    const { replicaId } = state;
    const fresh: PartitionState = {
      replicaId,
      hardState,
      trimPoint: lsn,
      trimTerm: term,
      confState,
      lastLsn: lsn,
      lastTerm: term,
    };
    this.partitions.set(partition, fresh);
    sectionOf(this.segment.index, partition).forget();
    return undefined;
  }
}

/**
 * Avoids object spread, which is slow in V8 once the same shape has been seen with other kinds of numbers. This runs
 * for every commit group.
 */
export function withCommit({ term, vote }: HardState, commit: Lsn): HardState {
  return { term, vote, commit };
}

/** Returns the state of a partition that was just created. */
export function initialState(
  replicaId: PartitionState['replicaId'],
  confState: PartitionState['confState'],
): MutablePartitionState {
  return {
    replicaId,
    hardState: { term: asTerm(0), vote: noReplica, commit: asLsn(0) },
    trimPoint: asLsn(0),
    trimTerm: asTerm(0),
    confState,
    lastLsn: asLsn(0),
    lastTerm: asTerm(0),
  };
}
