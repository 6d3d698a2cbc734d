/** One cluster's history of a stream in which holders keep positions. Each record names the one before it, so a mix of two histories shows. */
import type { LogboomClient } from '../../../src/client/index.js';
import { isLogboomError } from '../../../src/lib/base/errors.js';
import type { Operator } from '../operator.js';

const call = { deadlineMs: 5000 };

export const idOf = (value: string): string => value.slice(0, value.indexOf('<'));

/** Returns the id of the record before this one, which is empty for the first. */
export const previousOf = (value: string): string => value.slice(value.indexOf('<') + 1);

/** What all clusters of a run have acknowledged in the stream. */
interface Positions {
  /** The key has the epoch and the seq. */
  readonly values: Map<string, string>;
  readonly contestedEpochs: Set<number>;
}

export class HeldStream {
  readonly name: string;
  /** By seq, with the batch that is being sent. Until the first answer, they are all that the earlier cluster may have had. */
  readonly values: string[];
  /** The number of records that this cluster is known to have. */
  acknowledged = 0;
  readonly #operator: Operator;
  readonly #positions: Positions;
  #epoch: number;
  #hasFoundEnd = false;

  constructor(name: string, operator: Operator, earlier: HeldStream | undefined) {
    this.name = name;
    this.#operator = operator;
    this.values = [...(earlier?.values ?? [])];
    this.#epoch = earlier === undefined ? 0 : earlier.#epoch;
    this.#positions = earlier === undefined ? { values: new Map(), contestedEpochs: new Set() } : earlier.#positions;
  }

  /** Returns whether two copies of the cluster have used the epoch, before they could know of each other. */
  isContested(epoch: number): boolean {
    return this.#positions.contestedEpochs.has(epoch);
  }

  /** Appends a new batch, or the one that had no answer. */
  async append(client: LogboomClient, count: number): Promise<void> {
    const { name, values } = this;
    const { cluster } = this.#operator;
    if (!this.#hasFoundEnd) await this.#findEnd(client);
    const fromSeq = this.acknowledged;
    if (values.length === fromSeq) {
      for (let seq = fromSeq; seq < fromSeq + count; seq += 1)
        values.push(`${name} ${seq} of ${cluster.name}<${idOf(values.at(-1) ?? '')}`);
    }
    try {
      const { streamEpoch } = await client.append(name, values.slice(fromSeq), { ...call, expectedNextSeq: fromSeq });
      this.#epoch = streamEpoch;
      for (let seq = fromSeq; seq < values.length; seq += 1) this.#notePosition(seq);
    } catch (error) {
      if (!isLogboomError(error, 'SEQ_MISMATCH')) throw error;
      const { nextSeq } = await client.streams.get(name, call);
      cluster.verdict.require(
        nextSeq === values.length,
        nextSeq < values.length ? 'nothing-acknowledged-is-lost' : 'nothing-is-invented',
        () => `${cluster.name}: ${name} has ${nextSeq} records, and not ${fromSeq} or ${values.length}`,
      );
    }
    this.acknowledged = values.length;
  }

  /** The operator's own streams show whether a cluster has gone back further than it may. */
  async #findEnd(client: LogboomClient): Promise<void> {
    const { name, values } = this;
    const { cluster, hasRival } = this.#operator;
    const { nextSeq, epoch } = await client.streams.get(name, call);
    cluster.verdict.require(
      nextSeq <= values.length,
      'nothing-is-invented',
      () => `${cluster.name}: ${name} begins with ${nextSeq} records, and ${values.length} were sent`,
    );
    if (hasRival && nextSeq < values.length && epoch === this.#epoch) this.#positions.contestedEpochs.add(epoch);
    values.length = this.acknowledged = nextSeq;
    this.#epoch = epoch;
    this.#hasFoundEnd = true;
  }

  #notePosition(seq: number): void {
    const { cluster, hasRival } = this.#operator;
    const position = `seq ${seq} of ${this.name} in epoch ${this.#epoch}`;
    const [value, other] = [this.values[seq] as string, this.#positions.values.get(position)];
    this.#positions.values.set(position, value);
    if (other === undefined) return;
    if (hasRival) this.#positions.contestedEpochs.add(this.#epoch);
    cluster.verdict.require(
      this.isContested(this.#epoch),
      'a-position-names-one-record',
      () => `${cluster.name}: ${position} is "${value}", and was "${other}"`,
    );
  }
}
