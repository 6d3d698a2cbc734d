/** Checks every data object when it is created, and at the end that no record is missing without a report. */
import type { ExportShard } from '../../src/lib/proto/generated/logboom/v1/exports.js';
import type { Verdict } from '../checkers/verdict.js';

/** A data object of the simulator. */
export interface SimulatedFile {
  readonly shard: number;
  readonly epoch: number;
  readonly fromSeq: number;
  readonly values: readonly string[];
}

/** An epoch of a stream, with the end of what the stream has of it. */
export interface StreamEpoch {
  readonly epoch: number;
  readonly endSeq: number;
}

interface Exported {
  readonly value: string;
  readonly name: string;
}

const invariant = 'records-are-exported-once';
const keyOf = (shard: number, epoch: number, seq: number): string => `seq ${seq} of shard ${shard} in epoch ${epoch}`;

export class ExportBook {
  readonly #verdict: Verdict;
  readonly #acknowledged = new Map<string, string>();
  readonly #exported = new Map<string, Exported>();

  constructor(verdict: Verdict) {
    this.#verdict = verdict;
  }

  acknowledged({ shard, epoch, fromSeq, values }: SimulatedFile): void {
    for (const [index, value] of values.entries()) {
      const key = keyOf(shard, epoch, fromSeq + index);
      this.#acknowledged.set(key, value);
      this.#compare(key);
    }
  }

  created(name: string, { shard, epoch, fromSeq, values }: SimulatedFile): void {
    const [, first, last] = /-(\d{16})-(\d{16})\./.exec(name) ?? [];
    const isWhole = Number(first) === fromSeq && Number(last) === fromSeq + values.length - 1;
    this.#verdict.require(isWhole, invariant, () => `${name} has ${values.length} records from seq ${fromSeq}`);
    for (const [index, value] of values.entries()) {
      const key = keyOf(shard, epoch, fromSeq + index);
      const other = this.#exported.get(key);
      this.#verdict.require(other === undefined, invariant, () => `${key} is in ${other?.name} and in ${name}`);
      this.#exported.set(key, { value, name });
      this.#compare(key);
    }
  }

  /** Each record below `endSeq` is in an object, or in a gap. `shard` was described after they were flushed. */
  flushed({ shard, streamEpoch, gaps, lostRecords }: ExportShard, endSeq: number, mayLose: boolean): void {
    const own = gaps.filter((gap) => gap.streamEpoch === streamEpoch);
    // Only the newest gaps are listed. The older ones are counted.
    const listedFrom = own.length === gapsListed ? (own[0]?.firstSeq ?? 0) : 0;
    let missing = 0;
    for (let seq = 0; seq < endSeq; seq++) {
      const key = keyOf(shard, streamEpoch, seq);
      if (this.#exported.has(key)) continue;
      missing += 1;
      const isReported = seq < listedFrom || own.some((gap) => gap.firstSeq <= seq && seq < (gap.endSeq ?? 0));
      this.#verdict.require(mayLose, invariant, () => `${key} is in no object, although retention had to keep it`);
      this.#verdict.require(isReported, invariant, () => `${key} is in no object and in no gap`);
    }
    const counts = (): string => `shard ${shard} lacks ${missing} records, and ${lostRecords} are reported`;
    this.#verdict.require(missing <= lostRecords, invariant, counts);
  }

  /**
   * After a flush, a reader finds exactly these values. As docs/formats/export.md says, an epoch's objects count up to its fork, or
   * up to the first object of a later epoch.
   *
   * @param epochs oldest first
   */
  archived(shard: number, epochs: readonly StreamEpoch[], values: readonly string[]): void {
    let at = 0;
    for (const [seq, value] of values.entries()) {
      const has = ({ epoch }: StreamEpoch): boolean => this.#exported.has(keyOf(shard, epoch, seq));
      at = Math.max(at, epochs.findLastIndex(has));
      while (seq >= (epochs[at]?.endSeq ?? Infinity) && at < epochs.length - 1) at += 1;
      const key = keyOf(shard, epochs[at]?.epoch ?? 0, seq);
      const found = this.#exported.get(key);
      this.#verdict.require(
        found?.value === value,
        'archives-have-one-history',
        () => `${key} is "${value}", and ${found ? `"${found.value}" in ${found.name}` : 'in no object'}`,
      );
    }
  }

  #compare(key: string): void {
    const value = this.#acknowledged.get(key);
    const exported = this.#exported.get(key);
    if (value !== undefined && exported !== undefined && exported.value !== value)
      this.#verdict.broken(invariant, `${key} is "${value}", and "${exported.value}" in ${exported.name}`);
  }
}

const gapsListed = 8;
