/** Appends, and like an operator sets its stream's time back whenever a leader's clock has put it into the future. */
import { epochMs } from '../nodes/node-clock.js';
import { OwnStreamClient } from './own-stream-client.js';

/** Beyond what skew and drift explain. */
const aheadMsMax = 3_600_000;

export class TimeKeeper extends OwnStreamClient {
  /** What the last reset has promised: no record below `nextSeq` is later than `lastAppendMs`. */
  #reset: { readonly nextSeq: number; readonly lastAppendMs: number } | undefined;

  protected async step(): Promise<void> {
    const { appendTimeMs } = await this.append(this.newBatch(1), {});
    if (appendTimeMs > epochMs + this.cluster.world.nowMs + aheadMsMax) {
      const { nextSeq, lastAppendMs = 0 } = await this.callLeader(this.stream, (node) => node.resetTime(this.stream));
      this.#reset = { nextSeq, lastAppendMs };
      if (lastAppendMs < appendTimeMs - aheadMsMax) this.cluster.count('append times set back');
    }
    if (this.#reset === undefined) return;
    const { nextSeq, lastAppendMs } = this.#reset;
    const start = { type: 'since', timeMs: lastAppendMs + 1 } as const;
    const request = { start, direction: 'forward', limit: 1, acceptCodecs: [] } as const;
    const { records } = await this.callLeader(this.stream, (node) => node.readPage(this.stream, request));
    const seq = records[0]?.seq ?? nextSeq;
    this.cluster.verdict.require(
      seq >= nextSeq,
      'streams-keep-their-own-time',
      () => `${this.name}: seq ${seq} is later than ${lastAppendMs}, to which all below ${nextSeq} were set back`,
    );
  }
}
