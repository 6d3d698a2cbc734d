/**
 * What waits for one peer's data connection, and whose turn it is. Each partition has a lane, which keeps its messages
 * in order, and each large answer to a call has one of its own. Lanes share the link fairly within their class, and the
 * background class gets what the live class leaves.
 */
import { FairTurns } from '../../../lib/base/fair-turns.js';
import type { PartitionId } from '../../../lib/base/ids.js';
import { kib } from '../../../lib/base/units.js';
import { raftMessageBytes, type WireMessage } from '../../raft/index.js';
import { deliveryBytes, type EncodedFrame, type PartitionMessage } from './frame.js';
import { answerLane, partitionLane } from './pieces.js';

/** Less than this delays nobody, so it is neither put in the background nor held back. */
export const smallBytes: number = 32 * kib;
/** The background gets one byte in so many even from a link that appends would fill, so that it always advances. */
const backgroundShare = 16;

interface DataItemBase {
  readonly bytes: number;
  readonly isBackground: boolean;
}

export interface QueuedMessage extends DataItemBase {
  readonly delivery: PartitionMessage;
  /** The encoded size of the message alone. */
  readonly size: number;
}

export interface QueuedAnswer extends DataItemBase {
  readonly frame: EncodedFrame;
  readonly isCancelled: () => boolean;
}

export interface Lane {
  readonly id: number;
  readonly items: (QueuedMessage | QueuedAnswer)[];
  /** The bytes of the items that are not sent yet. */
  bytes: number;
  /** The bytes of the first item that are not sent yet. */
  firstBytes: number;
  /** The virtual time of the first item in its `FairTurns`. */
  finish: number;
}

/**
 * Whether a message takes the data connection. These must not overtake the appends before them: a successor that is
 * told to campaign needs the whole log.
 */
export const isData = ({ type }: WireMessage): boolean =>
  type === 'append' || type === 'snapshot' || type === 'timeout-now' || type === 'propose';

export class DataQueue {
  /** The bytes of messages that wait in each class. */
  readonly bytes: { live: number; background: number } = { live: 0, background: 0 };
  length = 0;
  readonly #lanes = new Map<number, Lane>();
  readonly #live = new FairTurns<Lane>();
  readonly #background = new FairTurns<Lane>();
  /** The live bytes that may be sent before the background has its next turn. */
  #liveCredit = 0;

  laneOf(partitionId: PartitionId): Lane | undefined {
    return this.#lanes.get(partitionLane(partitionId));
  }

  addMessage(partitionId: PartitionId, message: WireMessage): void {
    const size = raftMessageBytes(message);
    const bytes = deliveryBytes(partitionId, size);
    // The receiver of entries that are committed already is catching up.
    const isCommitted = message.type === 'append' && message.previousLsn + message.entries.length <= message.commit;
    const item = { delivery: { partitionId, message }, size, bytes, isBackground: isCommitted && bytes > smallBytes };
    this.length += 1;
    this.#count(item, bytes);
    this.#add(partitionLane(partitionId), item);
  }

  addAnswer(answerId: number, frame: EncodedFrame, isCancelled: () => boolean): void {
    this.#add(answerLane(answerId), { frame, isCancelled, bytes: frame.bytes, isBackground: true });
  }

  /** The lane whose turn it is. */
  get next(): Lane | undefined {
    return (this.#liveCredit > 0 ? this.#live.first : undefined) ?? this.#background.first ?? this.#live.first;
  }

  /** So many bytes of the lane's first item were sent, or dropped. The item leaves with its last byte. */
  taken(lane: Lane, bytes: number): void {
    const [item] = lane.items;
    if (item === undefined) return;
    const turns = this.#turnsOf(item);
    turns.served(bytes);
    if (item.isBackground) this.#liveCredit = bytes * (backgroundShare - 1);
    else this.#liveCredit -= bytes;
    this.#count(item, -bytes);
    lane.bytes -= bytes;
    lane.firstBytes -= bytes;
    if (lane.firstBytes > 0) return;
    if ('delivery' in item) this.length -= 1;
    turns.delete(lane);
    lane.items.shift();
    this.#schedule(lane, item);
  }

  #add(id: number, item: QueuedMessage | QueuedAnswer): void {
    const lane = this.#lanes.get(id) ?? { id, items: [], bytes: 0, firstBytes: 0, finish: 0 };
    lane.bytes += item.bytes;
    if (lane.items.push(item) > 1) return;
    this.#lanes.set(id, lane);
    this.#schedule(lane, undefined);
  }

  #schedule(lane: Lane, previous: DataItemBase | undefined): void {
    const [item] = lane.items;
    if (item === undefined) return void this.#lanes.delete(lane.id);
    const after = previous?.isBackground === item.isBackground ? lane.finish : undefined;
    lane.firstBytes = item.bytes;
    lane.finish = this.#turnsOf(item).add(lane, item.bytes, after);
  }

  #turnsOf({ isBackground }: DataItemBase): FairTurns<Lane> {
    return isBackground ? this.#background : this.#live;
  }

  #count(item: QueuedMessage | QueuedAnswer, bytes: number): void {
    if ('delivery' in item) this.bytes[item.isBackground ? 'background' : 'live'] += bytes;
  }
}
