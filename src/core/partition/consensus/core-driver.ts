/** Drives the Raft core of one replica: feeds it events and executes its output (src/core/raft/types.ts). */
import { assert } from '../../../lib/base/assert.js';
import type { Lsn } from '../../../lib/base/ids.js';
import type { RaftCore } from '../../raft/index.js';
import type { ConfirmedRead, Leadership, LogStart, RaftMessage, RaftOutput } from '../../raft/types.js';
import type { PartitionLog } from '../../wal/index.js';
import type { ReplicaObserver } from '../common/observer.js';
import type { Watermarks } from '../common/watermarks.js';

export interface CoreDriverParts {
  readonly core: RaftCore;
  readonly log: PartitionLog;
  readonly watermarks: Watermarks;
  readonly observer: ReplicaObserver | undefined;
  /** Sends to other replicas of the group. May drop messages. */
  readonly send: (messages: readonly RaftMessage[]) => void;
  /** While a snapshot replaces the state and the log, the core's output is held back. It is executed afterwards. */
  readonly isInstalling: () => boolean;
  readonly isStopped: () => boolean;
  readonly onAppliable: (lsn: Lsn) => void;
  readonly onReadConfirmed: (read: ConfirmedRead) => void;
  readonly onReadDropped: (context: number) => void;
  readonly onSnapshotNeeded: (start: LogStart) => void;
  readonly onLeadership: (leadership: Leadership) => void;
  /** The replica has quiesced or woken: see src/core/raft/quiet.ts. */
  readonly onQuiet: (isQuiet: boolean) => void;
  /** Runs `work` once, at the end of this event loop turn, after the work that was queued earlier. */
  readonly atEndOfTurn: (work: () => void) => void;
  /** Called on a failure that must stop the replica. */
  readonly onFault: (error: unknown) => void;
}

/** The links learn of proposals only from the core's output, so a longer burst would pass a full link unchecked. */
const burstBytesMax = 64 << 10;

/**
 * Drains the core's output at the end of each turn of the event loop, so that proposals and messages which arrive
 * together are batched. Once the replica has stopped, the core gets no more events, and its output is not executed.
 */
export class CoreDriver {
  readonly #parts: CoreDriverParts;
  readonly #afterDurable: MessagesAfterDurable;
  readonly #pumpDue = (): void => {
    this.#pumpScheduled = false;
    this.report(this.#pumpNow);
  };
  readonly #pumpNow = (): void => this.#pump();
  #pumpScheduled = false;
  /** The bytes that were proposed since the last output. */
  #burstBytes = 0;
  #isQuiet = false;
  /** The LSN of the last configuration change covered by a commit LSN that was passed to the WAL. */
  #confLsn = 0;

  constructor(parts: CoreDriverParts) {
    this.#parts = parts;
    this.#afterDurable = new MessagesAfterDurable(parts.send);
  }

  /**
   * Runs `event`, which calls the core or executes its output. An error stops the replica, and is not thrown to the
   * caller (WAL, network, clock or store), which did not cause it.
   */
  report(event: () => void): void {
    const { core, isStopped, onFault } = this.#parts;
    if (isStopped()) return;
    try {
      event();
      if (core.hasOutput) this.schedulePump();
      if (core.isQuiet !== this.#isQuiet) {
        this.#isQuiet = core.isQuiet;
        this.#parts.onQuiet(this.#isQuiet);
      }
    } catch (error) {
      onFault(error);
    }
  }

  /** Calls the core and returns its result. Undefined if the replica had stopped, or stops during the call. */
  request<Value>(call: () => Value): { readonly value: Value } | undefined {
    let result: { readonly value: Value } | undefined;
    this.report(() => {
      result = { value: call() };
    });
    assert(result !== undefined || this.#parts.isStopped(), () => 'a core that serves did not answer');
    return this.#parts.isStopped() ? undefined : result;
  }

  schedulePump(): void {
    if (this.#pumpScheduled || this.#parts.isInstalling()) return;
    this.#pumpScheduled = true;
    this.#parts.atEndOfTurn(this.#pumpDue);
  }

  /** Ends a large burst early: the output is taken before the proposer's next append asks the links for room. */
  onProposed(bytes: number): void {
    this.#burstBytes += bytes;
    if (this.#burstBytes >= burstBytesMax) queueMicrotask(() => this.report(this.#pumpNow));
  }

  /** Resolves when all pending log writes are durable, or the replica has stopped. Call only while installing. */
  settled(): Promise<void> {
    return this.#afterDurable.settled();
  }

  /** The replica has stopped. */
  end(): void {
    this.#afterDurable.end();
  }

  #pump(): void {
    const { core, isInstalling } = this.#parts;
    if (isInstalling()) return;
    this.#burstBytes = 0;
    for (let output = core.takeOutput(); output !== undefined; output = core.takeOutput()) this.#carryOut(output);
  }

  /** Executes the output in the order that the core requires: WAL writes, then messages, then the rest, leadership last. */
  #carryOut(output: RaftOutput): void {
    const parts = this.#parts;
    parts.observer?.onOutput(output);
    const { persist } = output;
    if (persist !== undefined) {
      // Sync the commit of a configuration change at once, even if there is nothing else to write. A replica that
      // forgot it in a power loss would count votes under the previous configuration. See conf-durability.ts.
      const confLsn = persist.hardState === undefined ? 0 : parts.core.unappliedConfLsn;
      const coversConf = confLsn > this.#confLsn;
      if (coversConf) this.#confLsn = confLsn;
      this.#afterDurable.handedOver(persist.token);
      const toLog = coversConf && !persist.mustSync ? { ...persist, mustSync: true } : persist;
      parts.log.append(toLog, () => this.#onWalDurable(persist.token));
      // The durable LSN decreases if the append replaced entries.
      parts.watermarks.durableMoved(parts.log.durableLsn);
    }
    if (output.messages.length > 0) parts.send(output.messages);
    this.#afterDurable.send(output);
    if (output.appliable !== undefined) {
      parts.watermarks.commitAdvanced(output.appliable);
      parts.onAppliable(output.appliable);
    }
    for (const read of output.confirmedReads) parts.onReadConfirmed(read);
    for (const context of output.droppedReads) parts.onReadDropped(context);
    if (output.snapshotToInstall !== undefined) parts.onSnapshotNeeded(output.snapshotToInstall);
    if (output.leadership !== undefined) parts.onLeadership(output.leadership);
  }

  #onWalDurable(token: number): void {
    this.report(() => {
      const { core, log, watermarks, observer } = this.#parts;
      observer?.onDurable(token, log.durableLsn);
      watermarks.durableMoved(log.durableLsn);
      this.#afterDurable.durable(token);
      core.onWalDurable(token);
    });
  }
}

/** Holds back messages that promise durability (votes, accepted appends) until the WAL has synced their data. */
class MessagesAfterDurable {
  readonly #send: (messages: readonly RaftMessage[]) => void;
  /** The messages wait in token order. */
  readonly #waiting: { readonly token: number; readonly messages: readonly RaftMessage[] }[] = [];
  #handedToken = 0;
  #durableToken = 0;
  #settledWaiters: (() => void)[] = [];

  constructor(send: (messages: readonly RaftMessage[]) => void) {
    this.#send = send;
  }

  /** Records that a write with this token was passed to the WAL. */
  handedOver(token: number): void {
    this.#handedToken = token;
  }

  /** Resolves when all pending writes are durable, or at `end`. No write may be added meanwhile. */
  async settled(): Promise<void> {
    if (this.#durableToken < this.#handedToken)
      await new Promise<void>((resolve) => this.#settledWaiters.push(resolve));
  }

  /** Releases the callers of `settled`, because no write is pending or the replica has stopped. */
  end(): void {
    for (const resolve of this.#settledWaiters.splice(0)) resolve();
  }

  /**
   * Sends the messages that promise durability once the WAL has reported `durableAfter`, or at once if it already has.
   */
  send({ messagesAfterDurable: messages, durableAfter }: RaftOutput): void {
    if (messages.length === 0) return;
    if (durableAfter <= this.#durableToken) this.#send(messages);
    else this.#waiting.push({ token: durableAfter, messages });
  }

  /** The WAL synced everything up to the token. */
  durable(token: number): void {
    this.#durableToken = token;
    for (let next = this.#waiting[0]; next !== undefined && next.token <= token; next = this.#waiting[0]) {
      this.#waiting.shift();
      this.#send(next.messages);
    }
    if (token >= this.#handedToken) this.end();
  }
}
