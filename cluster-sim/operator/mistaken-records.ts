/** The records of the topic that the operator deletes by mistake, and what a recovery owes to their readers and producers. */
import type { LogRecord } from '../../src/client/index.js';
import { isLogboomError } from '../../src/lib/base/errors.js';
import type { RandomStream } from '../engine/random.js';
import type { Operator } from './operator.js';

interface SentBatch {
  readonly stream: string;
  readonly texts: readonly string[];
  readonly producerId: string;
  readonly firstSeq: number;
  readonly timeMs: number;
  /** Only a batch that a snapshot had before the mistake must come back. */
  readonly isPromised: boolean;
}

interface SentRecord extends SentBatch {
  readonly seq: number;
}

export const call = { deadlineMs: 10_000 };

export const isSecret = (text: string): boolean => text.startsWith('secret');

export function unlessAbsent(error: unknown): undefined {
  if (!isLogboomError(error, 'STREAM_NOT_FOUND')) throw error;
  return undefined;
}

export class MistakenRecords {
  readonly #operator: Operator;
  readonly #random: RandomStream;
  /** The records, by their text. */
  readonly #sent = new Map<string, SentRecord>();

  constructor(operator: Operator, random: RandomStream) {
    this.#operator = operator;
    this.#random = random;
  }

  /** Each batch has a producer of its own. */
  async append(stream: string, expectedEpoch: number, isPromised: boolean): Promise<void> {
    const first = this.#sent.size;
    const texts = Array.from(
      { length: this.#random.integer(1, 3) },
      (_, at) => `${isPromised && this.#random.chance(0.15) ? 'secret' : 'record'} ${first + at}`,
    );
    const batch = { stream, texts, producerId: `sender ${first}` };
    const { firstSeq, appendTimeMs } = await this.#operator.insist('an append', () => this.#send(batch, expectedEpoch));
    for (const [at, text] of texts.entries())
      this.#sent.set(text, { ...batch, firstSeq, seq: firstSeq + at, timeMs: appendTimeMs, isPromised });
  }

  /** Judges a read of a shard that has only the records that were appended to it, or to the deleted one. */
  checkPlaces(stream: string, records: readonly LogRecord[]): void {
    const { verdict } = this.#operator.cluster;
    for (const [at, { seq, text, erased, timestampNanos, appendTimeMs }] of records.entries()) {
      const says = (what: string) => (): string => `in a recovery, seq ${seq} of ${stream}, "${text}", ${what}`;
      const isNext = at === 0 || records[at - 1]?.seq === seq - 1;
      verdict.require(isNext, 'page-walks-return-each-record-once', says('does not follow the seq before it'));
      const sent = this.#sent.get(text);
      const isOwn = sent?.seq === seq && sent.timeMs === appendTimeMs && timestampNanos === undefined;
      verdict.require(erased === true || isOwn, 'content-never-changes', says('has had another seq or append time'));
    }
  }

  /** Returns the text of a promised record whose seq the read lacks. An erased one counts as present, if it may be erased. */
  missingAt(stream: string, records: readonly LogRecord[]): string | undefined {
    for (const [text, sent] of this.#sent) {
      if (sent.stream !== stream || !sent.isPromised) continue;
      const found = records[sent.seq - (records[0]?.seq ?? 0)];
      if (found?.text !== text && !(isSecret(text) && found?.erased === true && found.lost !== true)) return text;
    }
    return undefined;
  }

  /** Sends one of the promised batches of a read again, as a producer does that has never got its answer. */
  async repeatOneOf(records: readonly LogRecord[]): Promise<void> {
    const { cluster } = this.#operator;
    const batches = records.flatMap(({ text }) => this.#sent.get(text) ?? []).filter(({ isPromised }) => isPromised);
    if (batches.length === 0) return;
    const batch = this.#random.pick(batches);
    const { repeated, firstSeq, appendTimeMs } = await this.#send(batch, undefined).catch((error: unknown) => {
      const isDenied = isLogboomError(error) && error.reason.startsWith('PRODUCER_');
      const what = (): string => `after a recovery, the repeat of ${batch.producerId} is refused: ${String(error)}`;
      cluster.verdict.require(!isDenied, 'clients-are-answered-as-documented', what);
      throw error;
    });
    cluster.verdict.require(
      repeated && firstSeq === batch.firstSeq && appendTimeMs === batch.timeMs,
      'nothing-is-there-twice',
      () => `after a recovery, the repeat of seq ${batch.firstSeq} of ${batch.stream} gets seq ${firstSeq}`,
    );
    cluster.count('repeats of recovered batches');
  }

  /** Judges the reads of all shards after a recovery, in place or by copies. */
  checkTexts(
    reads: ReadonlyMap<string, readonly LogRecord[]>,
    known: { mayBeGone: boolean; hasErased: boolean },
  ): void {
    const { verdict } = this.#operator.cluster;
    const seen = new Set<string>();
    const isErased = (text: string): boolean => known.hasErased && isSecret(text);
    for (const [stream, records] of reads) {
      let lastSeq = -1;
      for (const { text, labels, timestampNanos, appendTimeMs } of records.filter(({ erased }) => !erased)) {
        const says = (what: string) => (): string => `after a recovery, "${text}" of ${stream} ${what}`;
        const sent = this.#sent.get(text);
        const timeMs = timestampNanos === undefined ? appendTimeMs : Number(timestampNanos / 1_000_000n);
        const isSame = sent?.stream === stream && labels[0]?.value === stream && sent.timeMs === timeMs;
        verdict.require(isSame, 'content-never-changes', says('has another shard, label or time'));
        verdict.require(!seen.has(text), 'nothing-is-there-twice', says('is there twice'));
        verdict.require(!isErased(text), 'erased-records-are-hidden', says('is back'));
        seen.add(text);
        if (timestampNanos === undefined || sent?.isPromised !== true) continue;
        verdict.require(sent.seq > lastSeq, 'content-never-changes', says('is out of order'));
        lastSeq = sent.seq;
      }
    }
    for (const [text, { isPromised }] of this.#sent) {
      const isDue = isPromised && !known.mayBeGone && !isErased(text);
      verdict.require(!isDue || seen.has(text), 'nothing-acknowledged-is-lost', () => `"${text}" was not recovered`);
    }
  }

  #send(
    { stream, texts, producerId: id }: Pick<SentBatch, 'stream' | 'texts' | 'producerId'>,
    expectedEpoch: number | undefined,
  ): ReturnType<Operator['client']['append']> {
    const producer = { id, firstRecordNumber: 0 };
    return this.#operator.client.append(stream, texts, { ...call, producer, expectedEpoch, labels: { stream } });
  }
}
