/**
 * The only writer of its stream, so it knows the right answer to every call. Between its appends it makes the mistakes that
 * docs/reference/api.md names, and requires the refusal that is promised for each.
 */
import { isLogboomError, type Reason } from '../../src/lib/base/errors.js';
import type { AppendConditions, ReadStart } from '../../src/core/streams/index.js';
import type { Appended, Batch, SeenPage } from './node-calls.js';
import { OwnStreamClient } from './own-stream-client.js';

interface StoredBatch extends Appended {
  readonly batch: Batch;
}

/** A number or position that no run reaches: a mistake that arrives late must still be one. */
const farAhead = 1_000_000;
const batchRecords = 2;

const numbered = (firstRecordNumber: number): AppendConditions => ({
  producer: { id: 'probe', epoch: 0, firstRecordNumber },
});

export class ContractProbe extends OwnStreamClient {
  readonly #stored: StoredBatch[] = [];
  /** Sent, and not answered yet. */
  #pending: Batch | undefined;

  protected async step(streamEpoch: number): Promise<void> {
    if (this.#stored.length === 0 || this.#pending !== undefined || this.random.chance(0.3)) return this.#appendNext();
    const earlier = this.random.pick(this.#stored);
    const next = numbered(this.#nextSeq);
    const wrongEpoch = { expectedEpoch: streamEpoch - 1 || 2 };
    const wrongToken = { fencingToken: 'unknown' };
    const wrongSeq = { expectedNextSeq: farAhead };
    const refuses = (reason: Reason, count: number, conditions: AppendConditions) => () =>
      this.#expectRefusal(reason, () => this.append(this.newBatch(count), conditions));
    await this.random.pick([
      refuses('PRODUCER_CONFLICT', batchRecords, numbered(earlier.firstSeq)),
      refuses('PRODUCER_OVERLAP', batchRecords, numbered(this.#nextSeq - 1)),
      refuses('PRODUCER_OVERLAP', 1, numbered(earlier.firstSeq)),
      // Each also has the mistakes that are judged after its own.
      refuses('STREAM_EPOCH_MISMATCH', 1, { ...wrongEpoch, ...wrongToken, ...numbered(farAhead), ...wrongSeq }),
      refuses('FENCING_TOKEN_MISMATCH', 1, { ...wrongToken, ...numbered(farAhead), ...wrongSeq }),
      refuses('PRODUCER_GAP', 1, { ...numbered(farAhead), ...wrongSeq }),
      refuses('SEQ_MISMATCH', 1, { ...next, ...wrongSeq }),
      () => this.#repeat(earlier),
      () => this.#readSince(earlier.appendTimeMs + this.random.integer(0, 1)),
      () => this.#expectRefusal('SEQ_BEYOND_END', () => this.#read({ type: 'seq', seq: farAhead })),
      () => this.#turnPageToken(),
    ])();
    this.cluster.count('promises of the API probed');
  }

  get #nextSeq(): number {
    return this.#stored.length * batchRecords;
  }

  async #appendNext(): Promise<void> {
    const batch = (this.#pending ??= this.newBatch(batchRecords));
    const seq = this.#nextSeq;
    const result = await this.append(batch, numbered(seq));
    const beforeMs = this.#stored.at(-1)?.appendTimeMs ?? 0;
    this.require(result.firstSeq === seq, () => `record number ${seq} is stored at seq ${result.firstSeq}`);
    this.require(result.appendTimeMs >= beforeMs, () => `append time goes from ${beforeMs} to ${result.appendTimeMs}`);
    this.#stored.push({ ...result, batch });
    this.#pending = undefined;
  }

  /** With the condition that held then, and holds no more: the producer is judged before the position. */
  async #repeat({ batch, firstSeq, appendTimeMs }: StoredBatch): Promise<void> {
    const answer = await this.#answerOf(() => this.append(batch, { ...numbered(firstSeq), expectedNextSeq: firstSeq }));
    this.require(
      typeof answer === 'object' &&
        answer.repeated &&
        answer.firstSeq === firstSeq &&
        answer.appendTimeMs === appendTimeMs,
      () => `a repeat of seq ${firstSeq}, appended at ${appendTimeMs}, is answered ${JSON.stringify(answer)}`,
    );
  }

  async #readSince(timeMs: number): Promise<void> {
    const expected = this.#stored.find(({ appendTimeMs }) => appendTimeMs >= timeMs)?.firstSeq;
    const found = (await this.#read({ type: 'since', timeMs })).records[0]?.seq;
    this.require(found === expected, () => `a read since ${timeMs} begins with seq ${found}, not ${expected}`);
  }

  async #turnPageToken(): Promise<void> {
    const { nextPageToken: token } = await this.#read({ type: 'edge' });
    await this.#expectRefusal('PAGE_TOKEN_WRONG_DIRECTION', () => this.#read({ type: 'token', token }, 'backward'));
  }

  #read(start: ReadStart, direction: 'forward' | 'backward' = 'forward'): Promise<SeenPage> {
    const request = { start, direction, limit: 1, acceptCodecs: [] };
    return this.callLeader(this.stream, (node) => node.readPage(this.stream, request));
  }

  async #expectRefusal(reason: Reason, call: () => Promise<object>): Promise<void> {
    const answer = await this.#answerOf(call);
    this.require(answer === reason, () => `expected ${reason}, and was answered ${JSON.stringify(answer)}`);
  }

  /** The result, or the reason of a refusal. What a fault explains is thrown. */
  async #answerOf<Result>(call: () => Promise<Result>): Promise<Result | Reason> {
    try {
      return await call();
    } catch (error) {
      if (!isLogboomError(error)) throw error;
      // Other clients meet these two in races; here they can only be the verdict on a condition.
      const isVerdict = error.reason === 'SEQ_MISMATCH' || error.reason === 'STREAM_EPOCH_MISMATCH';
      if (!isVerdict && this.isExpected(error)) throw error;
      return error.reason;
    }
  }
}
