/** What happened when and where: kept only in runs that someone will look at. */
import type { WireMessage } from '../../src/core/raft/types.js';

export interface TimeLineEvent {
  /** Of all events and details: what is of one time has an order, too. */
  readonly order: number;
  readonly atMs: number;
  /** 0 is the cluster. */
  readonly nodeId: number;
  /** Undefined: it concerns all of them. */
  readonly partitionId: number | undefined;
  readonly text: string;
}

/** A message that arrives, or a step of a replica. */
export interface TimeLineDetail extends TimeLineEvent {
  readonly kind: 'message' | 'step';
}

export interface WatermarkSample {
  readonly atMs: number;
  readonly nodeId: number;
  readonly partitionId: number;
  readonly role: 'leader' | 'follower' | 'down';
  readonly term: number;
  readonly last: number;
  /** Of the last entry. */
  readonly lastTerm: number;
  readonly durable: number;
  readonly commit: number;
  readonly applied: number;
  readonly persisted: number;
}

/** Details kept: those nearest to the end are what explains a failure. */
const detailsMax = 6000;
/** They come all the time, and matter only where a read was confirmed just before a failure. */
const heartbeatsMax = 300;

export class TimeLine {
  readonly events: TimeLineEvent[] = [];
  readonly samples: WatermarkSample[] = [];
  readonly details: TimeLineDetail[] = [];
  readonly heartbeats: TimeLineDetail[] = [];
  readonly #isKept: boolean;
  #order = 0;
  /** Called with every line as it happens, for `replay --trace`. */
  onLine: ((line: string) => void) | undefined;
  /** Called after each event of a node: it may have changed what its replicas are. */
  onNodeEvent: ((nodeId: number) => void) | undefined;

  constructor(isKept: boolean) {
    this.#isKept = isKept;
  }

  get isKept(): boolean {
    return this.#isKept;
  }

  event(atMs: number, nodeId: number, text: string): void {
    if (!this.#isKept) return;
    this.events.push({ order: this.#next(), atMs, nodeId, partitionId: partitionNamed(text), text });
    this.onLine?.(lineOf(atMs, nodeId, text));
    if (nodeId > 0) this.onNodeEvent?.(nodeId);
  }

  sample(sample: WatermarkSample): void {
    if (this.#isKept) this.samples.push(sample);
  }

  step(atMs: number, nodeId: number, partitionId: number, text: string): void {
    if (!this.#isKept) return;
    const named = `p${partitionId} ${text}`;
    keep(this.details, detailsMax, { kind: 'step', order: this.#next(), atMs, nodeId, partitionId, text: named });
    this.onLine?.(lineOf(atMs, nodeId, named));
  }

  message(atMs: number, nodeId: number, partitionId: number, message: WireMessage): void {
    if (!this.#isKept) return;
    const text = describeMessage(partitionId, message);
    const detail = { kind: 'message', order: this.#next(), atMs, nodeId, partitionId, text } as const;
    if (message.type === 'heartbeat' || message.type === 'heartbeat-response') {
      keep(this.heartbeats, heartbeatsMax, detail);
    } else {
      keep(this.details, detailsMax, detail);
    }
    this.onLine?.(lineOf(atMs, nodeId, `<- ${text}`));
  }

  #next(): number {
    this.#order += 1;
    return this.#order;
  }
}

/** Keeps the newest `max` of a list at least, and twice as many at most. */
function keep<Item>(list: Item[], max: number, item: Item): void {
  if (list.length >= 2 * max) list.splice(0, max);
  list.push(item);
}

function lineOf(atMs: number, nodeId: number, text: string): string {
  return `${atMs.toFixed(3).padStart(12)} ${nodeId === 0 ? 'cluster ' : `node ${nodeId}  `} ${text}`;
}

/** The partition that a text is about, as p1, partition 1 or partition=1. */
export function partitionNamed(text: string): number | undefined {
  const found = /\bp(?:artition[ =])?(\d+)\b/.exec(text)?.[1];
  return found === undefined ? undefined : Number(found);
}

/** One line that names what matters of a message. */
export function describeMessage(partitionId: number, message: WireMessage): string {
  const head = `p${partitionId} ${message.type} from ${message.from} term ${message.term}`;
  switch (message.type) {
    case 'append': {
      const { entries, previousLsn, previousTerm, commit } = message;
      const range = entries.length === 0 ? 'no entries' : `${previousLsn + 1}..${previousLsn + entries.length}`;
      return `${head}: ${range} after ${previousLsn}/${previousTerm}, commit ${commit}`;
    }
    case 'append-response':
      return message.rejected
        ? `${head}: rejects ${message.lsn}, hint ${message.hintLsn}/${message.hintTerm}`
        : `${head}: has up to ${message.lsn}`;
    case 'heartbeat':
      return `${head}: commit ${message.commit}, round ${message.round}`;
    case 'heartbeat-response':
      return `${head}: round ${message.round}`;
    case 'vote':
    case 'pre-vote':
      return `${head}: last entry ${message.lastLsn}/${message.lastTerm}${message.leadershipTransfer ? ', by transfer' : ''}`;
    case 'vote-response':
    case 'pre-vote-response':
      return `${head}: ${message.rejected ? 'refused' : 'granted'}`;
    case 'read-index-response':
      return `${head}: LSN ${message.lsn}`;
    default:
      return head;
  }
}
