/** What each record of the profile `erasure` holds, and what its writer was promised about it. */
import type { SeqRange } from '../../src/services/query/common/records.js';
import type { Verdict } from '../checkers/verdict.js';
import { pairsText, type ReadRecord } from '../clients/records.js';
import type { World } from '../engine/world.js';
import { sightings, type Places } from './secrets.js';

export interface KnownRecord {
  readonly id: number;
  readonly stream: string;
  readonly epoch: number;
  readonly seq: number;
  readonly value: string;
  readonly labels: Readonly<Record<string, string>>;
  readonly attributes: Readonly<Record<string, string>>;
  /** Its erasure was asked for, and may have taken effect. */
  isAsked?: boolean;
  /** When its erasure returned. */
  hiddenAtMs?: number;
  /** When the first erasure returned that must remove its bytes. */
  promisedAtMs?: number;
  /** A repeat puts its bytes into the log again. */
  isRepeated?: boolean;
}

export interface ErasureBookParts extends Places {
  readonly world: World;
  readonly verdict: Verdict;
  readonly faultsOn: boolean;
  count(what: string): void;
  note(nodeId: number, text: string): void;
}

export class ErasureBook {
  /** By stream and seq, the acknowledged records. */
  readonly streams = new Map<string, Map<number, KnownRecord>>();
  readonly #cluster: ErasureBookParts;
  /** By id of an erasure that is not known to be done: the records whose bytes it must remove. */
  readonly #promised = new Map<string, readonly KnownRecord[]>();
  /** By id of the record, with that of its erasure. */
  readonly #removed = new Map<number, { readonly record: KnownRecord; readonly erasure: string }>();

  constructor(cluster: ErasureBookParts) {
    this.#cluster = cluster;
  }

  get openErasures(): string[] {
    return [...this.#promised.keys()];
  }

  recordsOf(stream: string): KnownRecord[] {
    return [...(this.streams.get(stream)?.values() ?? [])];
  }

  acknowledged(record: KnownRecord): void {
    const known = this.streams.get(record.stream) ?? new Map<number, KnownRecord>();
    this.streams.set(record.stream, known.set(record.seq, record));
  }

  returned(erasure: string, erased: readonly KnownRecord[], deleted: readonly KnownRecord[]): void {
    for (const record of erased) record.hiddenAtMs ??= this.#cluster.world.nowMs;
    const records = [...erased, ...deleted];
    for (const record of records) record.promisedAtMs ??= this.#cluster.world.nowMs;
    this.#promised.set(erasure, records);
    this.#cluster.count('erasures that returned');
    this.#cluster.note(0, `erasure ${erasure} has returned`);
  }

  /** @param beganAtMs when the read began */
  read(stream: string, records: readonly ReadRecord[], beganAtMs: number): void {
    const { verdict } = this.#cluster;
    for (const { seq, value, attributes = '' } of records) {
      const known = this.streams.get(stream)?.get(seq);
      if (known === undefined) continue;
      const what = (): string => `seq ${seq} of ${stream} is read as "${value}" with "${attributes}"`;
      if (value === '' && attributes === '') {
        verdict.require(known.isAsked === true, 'erasure-changes-no-other-record', what);
        this.#cluster.count('erased records read');
        continue;
      }
      verdict.require(beganAtMs <= (known.hiddenAtMs ?? Infinity), 'erased-records-are-hidden', what);
      const expected = pairsText([...Object.entries(known.labels), ...Object.entries(known.attributes)]);
      verdict.require(value === known.value && attributes === expected, 'erasure-changes-no-other-record', what);
    }
  }

  /** Judges a search that matches every record of the range. An erased one has an empty value. */
  searched(stream: string, { fromSeq, toSeq }: SeqRange, hits: readonly ReadRecord[], beganAtMs: number): void {
    const { verdict } = this.#cluster;
    const isExact = hits.length === toSeq - fromSeq && hits.every(({ seq }, at) => seq === fromSeq + at);
    const seqs = (): string => hits.map(({ seq }) => seq).join(' ');
    verdict.require(
      isExact,
      'searches-find-each-record-once',
      () => `${stream} from ${fromSeq} to ${toSeq}: ${seqs()}`,
    );
    for (const { seq, value } of hits) {
      const known = this.streams.get(stream)?.get(seq);
      if (known === undefined) continue;
      const what = (): string => `seq ${seq} of ${stream} is found as "${value}"`;
      const isSound = value === '' ? known.isAsked === true : value === known.value;
      verdict.require(isSound, 'erasure-changes-no-other-record', what);
      verdict.require(value === '' || beganAtMs <= (known.hiddenAtMs ?? Infinity), 'erased-records-are-hidden', what);
    }
    this.#cluster.count('searches judged');
  }

  /** The cluster has said so. */
  done(erasures: readonly string[]): void {
    const news = erasures.filter((erasure) => this.#promised.has(erasure));
    for (const erasure of news) {
      for (const record of this.#promised.get(erasure) ?? []) this.#removed.set(record.id, { record, erasure });
      this.#promised.delete(erasure);
      this.#cluster.count(this.#cluster.faultsOn ? 'erasures done under faults' : 'erasures done after the faults');
      this.#cluster.note(0, `erasure ${erasure} is done`);
    }
    if (news.length > 0) this.searchFiles();
  }

  /** It counts where it finds the other records, so a range fails if the search is blind to a kind of file. */
  searchFiles(): void {
    const kinds = new Set<string>();
    for (const { id, kind, place, abandonedAtMs = 0 } of sightings(this.#cluster)) {
      kinds.add(kind);
      const { record, erasure } = this.#removed.get(id) ?? {};
      if (record === undefined || record.isRepeated === true) continue;
      // No purge can wait for an upload that nobody knows to be under way.
      if (abandonedAtMs > (record.promisedAtMs ?? 0)) {
        this.#cluster.count('erased records in uploads that arrived too late');
        continue;
      }
      const what = `erasure ${erasure} is done, and seq ${record.seq} of ${record.stream} is in ${place}`;
      return this.#cluster.verdict.broken('erased-bytes-are-gone', what);
    }
    for (const kind of kinds) this.#cluster.count(`searches that found other records in ${kind}`);
  }
}
