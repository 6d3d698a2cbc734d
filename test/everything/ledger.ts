/**
 * The book of one topic: what was sent, where it was stored, and what became of it. Every record is read once soon after its append.
 * That tells retention from loss later: a record may be gone only if it was seen, and was old enough when it went.
 */
import { crc32 } from 'node:zlib';

export type Fault = 'lost' | 'doubled' | 'resurrected' | 'changed' | 'never sent' | 'trimmed early';

export interface Promises {
  readonly shards: number;
  readonly delivery: 'exactly once' | 'at least once';
  /** 0 keeps everything. */
  readonly retentionMs: number;
}

export interface Position {
  readonly shard: number;
  readonly seq: number;
}

export interface Sighting extends Position {
  readonly text: string;
  readonly erased?: boolean;
}

/** The seqs `[from, to)` of a shard. */
export interface Range {
  readonly shard: number;
  readonly from: number;
  readonly to: number;
}

interface Entry {
  readonly key: string;
  readonly checksum: number;
  readonly bytes: number;
  copies: number;
  /** Where it is, if the acknowledgement has said so. */
  acknowledged: Position | boolean;
  isToBeErased: boolean;
}

interface Shard {
  /** Both by seq. */
  readonly entries: Entry[];
  readonly appendTimesMs: number[];
  firstSeq: number;
}

const entryOf = (key: string, text: string): Entry => ({
  key,
  checksum: crc32(text),
  bytes: Buffer.byteLength(text),
  copies: 0,
  acknowledged: false,
  isToBeErased: false,
});

export class Ledger {
  readonly #promises: Promises;
  readonly #report: (fault: Fault, detail: string) => void;
  readonly #entries = new Map<string, Entry>();
  readonly #shards: readonly Shard[];
  #erasedAtMs = Infinity;

  constructor(promises: Promises, report: (fault: Fault, detail: string) => void) {
    this.#promises = promises;
    this.#report = report;
    this.#shards = Array.from({ length: promises.shards }, () => ({ entries: [], appendTimesMs: [], firstSeq: 0 }));
  }

  sent(key: string, text: string): void {
    if (this.#entries.has(key)) throw new Error(`two records have the key ${key}`);
    this.#entries.set(key, entryOf(key, text));
  }

  acknowledged(key: string, at?: Position): void {
    this.#entries.get(key)!.acknowledged = at ?? true;
  }

  /** Takes the first reading of a shard's next record. */
  stored(key: string, { shard, seq, text }: Sighting, appendTimeMs: number): void {
    const { entries, appendTimesMs } = this.#shards[shard]!;
    if (seq !== entries.length) throw new Error(`shard ${shard} gives seq ${seq} where ${entries.length} is next`);
    const where = `${key} at ${shard}/${seq}`;
    if (!this.#entries.has(key)) this.#report('never sent', `${where}: ${text}`);
    const entry = this.#entries.get(key) ?? entryOf(key, text);
    if (entry.checksum !== crc32(text)) this.#report('changed', `${where}: ${text}`);
    entry.copies += 1;
    if (entry.copies > 1 && this.#promises.delivery === 'exactly once') this.#report('doubled', where);
    entries.push(entry);
    appendTimesMs.push(appendTimeMs);
  }

  /** Takes where a shard began at some moment before `nowMs`. The calls are in the order of these moments. */
  begins(shard: number, firstSeq: number, nowMs: number): void {
    const own = this.#shards[shard]!;
    const { retentionMs } = this.#promises;
    if (firstSeq < own.firstSeq)
      this.#report('resurrected', `shard ${shard} begins at ${firstSeq} after ${own.firstSeq}`);
    if (firstSeq <= own.firstSeq) return;
    own.firstSeq = firstSeq;
    const ageMs = nowMs - (own.appendTimesMs[firstSeq - 1] ?? NaN);
    if (Number.isNaN(ageMs)) this.#report('lost', `${shard}/${firstSeq - 1} was gone before it was read`);
    else if (retentionMs === 0 || ageMs < retentionMs)
      this.#report('trimmed early', `${shard}/${firstSeq - 1} was gone after ${ageMs} ms`);
  }

  /** From now on these may be found erased. */
  erasing(keys: readonly string[]): void {
    for (const key of keys) this.#entries.get(key)!.isToBeErased = true;
  }

  /** A read that begins later must find them erased. */
  erased(nowMs: number): void {
    this.#erasedAtMs = nowMs;
  }

  /** Takes all that a reader has got of a range, in any order. Only a reader with `mayRepeat` may get a record twice. */
  reading(reader: string, ranges: readonly Range[], { beganMs = 0, mayRepeat = false } = {}): Reading {
    const counts = new Map(
      ranges.map((range) => [range.shard, { ...range, got: new Uint8Array(range.to - range.from) }]),
    );
    return {
      take: ({ shard, seq, text, erased = false }) => {
        const [range, entry] = [counts.get(shard), this.#shards[shard]?.entries[seq]];
        const where = `${shard}/${seq} by ${reader}`;
        if (!range || !entry || seq < range.from || seq >= range.to)
          return this.#report('never sent', `${where}: ${text}`);
        if (range.got[seq - range.from] === 1 && !mayRepeat) this.#report('doubled', where);
        range.got[seq - range.from] = 1;
        if (erased && !entry.isToBeErased) this.#report('lost', `${where} is erased, which nobody has asked for`);
        else if (erased && text !== '') this.#report('resurrected', `${where} is marked as erased, and has its line`);
        else if (!erased && entry.isToBeErased && beganMs > this.#erasedAtMs) this.#report('resurrected', where);
        else if (!erased && entry.checksum !== crc32(text)) this.#report('changed', `${where}: ${text}`);
      },
      end: () => {
        for (const { shard, from, got } of counts.values()) {
          const missing = got.reduce((sum, each) => sum + 1 - each, 0);
          if (missing > 0)
            this.#report('lost', `${reader} lacks ${missing} records, from ${shard}/${from + got.indexOf(0)} on`);
        }
      },
    };
  }

  /** To be called when every shard has been read to its end. */
  close(): void {
    for (const entry of this.#entries.values()) {
      const { key, copies, acknowledged: at } = entry;
      if (at !== false && copies === 0) this.#report('lost', `${key} was acknowledged, and is not stored`);
      else if (typeof at === 'object' && this.#shards[at.shard]?.entries[at.seq] !== entry)
        this.#report('changed', `${key} is not at ${at.shard}/${at.seq}, where it was acknowledged`);
    }
  }

  copiesOf(key: string): number {
    return this.#entries.get(key)?.copies ?? 0;
  }

  /** For each shard, what has been read and is not known to be trimmed. */
  get retained(): Range[] {
    return this.#shards.map(({ firstSeq, entries }, shard) => ({ shard, from: firstSeq, to: entries.length }));
  }

  /** Append times never fall within a shard. */
  appendedBetween(shard: number, startMs: number, endMs: number): Range {
    const { appendTimesMs } = this.#shards[shard]!;
    const firstFrom = (timeMs: number): number => appendTimesMs.findLastIndex((each) => each < timeMs) + 1;
    return { shard, from: firstFrom(startMs), to: firstFrom(endMs) };
  }

  /** What a query finds in a range at that time. Undefined while an erasure leaves that open. */
  totalsOf({ shard, from, to }: Range, beganMs: number): { records: number; bytes: number } | undefined {
    const all = this.#shards[shard]!.entries.slice(from, to);
    const kept = all.filter(({ isToBeErased }) => !isToBeErased);
    if (kept.length < all.length && beganMs <= this.#erasedAtMs) return undefined;
    return { records: kept.length, bytes: kept.reduce((sum, { bytes }) => sum + bytes, 0) };
  }

  get account(): Readonly<Record<'acknowledged' | 'repeats' | 'trimmed' | 'erased' | 'kept', number>> {
    const account = { acknowledged: 0, repeats: 0, trimmed: 0, erased: 0, kept: 0 };
    for (const { acknowledged, copies } of this.#entries.values()) {
      if (acknowledged !== false) account.acknowledged += 1;
      if (copies > 1) account.repeats += copies - 1;
    }
    for (const { entries, firstSeq } of this.#shards)
      for (const [seq, { isToBeErased }] of entries.entries())
        account[seq < firstSeq ? 'trimmed' : isToBeErased ? 'erased' : 'kept'] += 1;
    return account;
  }
}

export interface Reading {
  take(sighting: Sighting): void;
  end(): void;
}
