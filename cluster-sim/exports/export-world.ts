/** The stores that exports write to, with faults of their own, and a writer that needs no thread. */
import { crc32 } from 'node:zlib';
import { sleep, type Clock } from '../../src/lib/base/ports/clock.js';
import type { ExportPorts } from '../../src/services/export/common/ports.js';
import { encodeIndexEntry, indexVersion } from '../../src/services/export/files/index-entry.js';
import { indexName, ownPrefix } from '../../src/services/export/files/names.js';
import type { FileShard, ExportFileWriter } from '../../src/services/export/files/types.js';
import type { Verdict } from '../checkers/verdict.js';
import { valuesOf } from '../clients/records.js';
import type { RandomStream } from '../engine/random.js';
import type { World } from '../engine/world.js';
import { MemoryObjectStore } from '../memory-object-store.js';
import type { ExportPlan } from '../plan.js';
import { SimulatedObjectStore, type ObjectFault, type ObjectOperation } from '../simulated-object-store.js';
import { ExportBook, type SimulatedFile } from './export-book.js';

export const exportsLocation = 's3://simulated/exports';

export interface ExportSurroundings {
  readonly world: World;
  readonly verdict: Verdict;
  readonly faultsOn: boolean;
  random(subsystem: string): RandomStream;
  count(name: string): void;
}

interface StoredFile extends SimulatedFile {
  /** The append time of each value. */
  readonly timesMs: readonly number[];
}

class WatchedObjects extends MemoryObjectStore {
  readonly book: ExportBook;
  readonly #cluster: ExportSurroundings;

  constructor(cluster: ExportSurroundings) {
    super();
    this.#cluster = cluster;
    this.book = new ExportBook(cluster.verdict);
  }

  override put(name: string, parts: readonly Uint8Array[]): void {
    super.put(name, parts);
    if (name.startsWith(ownPrefix)) return;
    this.#cluster.count('objects exported');
    this.book.created(name, JSON.parse(Buffer.concat(parts).toString()) as SimulatedFile);
  }
}

/** By the last folder of a location. All clusters of a run share them. */
export type ExportLocations = Map<string, WatchedObjects>;

const folderOf = (path: string): string => path.split('/').findLast((part) => part !== '') ?? '';

export class ExportWorld {
  readonly #cluster: ExportSurroundings;
  readonly #plan: ExportPlan;
  readonly #random: RandomStream;
  readonly #stalls: RandomStream;
  readonly #locations: ExportLocations;
  readonly #stores = new Map<string, SimulatedObjectStore>();
  #awayUntilMs = 0;

  constructor(cluster: ExportSurroundings, plan: ExportPlan, locations: ExportLocations = new Map()) {
    this.#cluster = cluster;
    this.#plan = plan;
    this.#random = cluster.random('export store');
    this.#stalls = cluster.random('export writers');
    this.#locations = locations;
  }

  bookOf(location: string): ExportBook {
    return this.#objectsAt(location).book;
  }

  storeAt(location: string): SimulatedObjectStore {
    const known = this.#stores.get(folderOf(location));
    if (known !== undefined) return known;
    const { world } = this.#cluster;
    const clock: Clock = {
      wallMs: () => world.nowMs,
      monotonicMs: () => world.nowMs,
      setTimer: (delayMs, callback) => world.after(delayMs, callback),
    };
    const objects = this.#objectsAt(location);
    const store = new SimulatedObjectStore(clock, this.#random, { networkMsMax: this.#plan.networkMsMax }, objects);
    store.intercept = (operation) => this.#faultOf(operation, objects);
    this.#stores.set(folderOf(location), store);
    return store;
  }

  /** For one process. Its requests may arrive after it has ended. */
  portsOf(clock: Clock, inProcess: (callback: () => void) => void): ExportPorts {
    return {
      openStore: (location) =>
        Promise.resolve(this.storeAt('prefix' in location ? location.prefix : '').mount(inProcess)),
      isLink: () => Promise.resolve(false),
      writers: {
        check: () => Promise.resolve(undefined),
        open: (_spec, shard, fromSeq) => writerOf(shard, fromSeq, () => sleep(clock, this.#workMs())),
        lastRow: (_spec, _piece, bytes, toSeq) => {
          const { fromSeq, timesMs } = JSON.parse(new TextDecoder().decode(bytes)) as StoredFile;
          const appendMs = timesMs[toSeq - 1 - fromSeq];
          return Promise.resolve(appendMs === undefined ? undefined : { toSeq, appendMs });
        },
      },
    };
  }

  #objectsAt(location: string): WatchedObjects {
    const objects = this.#locations.get(folderOf(location)) ?? new WatchedObjects(this.#cluster);
    this.#locations.set(folderOf(location), objects);
    return objects;
  }

  /** Some files take so long that their shard has another leader by then, and two writers compete. */
  #workMs(): number {
    const isSlow = this.#cluster.faultsOn && this.#stalls.chance(0.1);
    return this.#random.between(0, isSlow ? 10_000 : 30);
  }

  #faultOf({ kind, name }: ObjectOperation, { objects }: WatchedObjects): ObjectFault | undefined {
    const { faultsOn, world } = this.#cluster;
    const random = this.#random;
    if (!faultsOn) return undefined;
    if (world.nowMs >= this.#awayUntilMs && random.chance(this.#plan.outageChance)) {
      this.#awayUntilMs = world.nowMs + random.pick([3000, 20_000, 180_000]);
      this.#cluster.count('outages of the store of an export');
    }
    if (world.nowMs < this.#awayUntilMs) return { kind: 'hang', delayMs: random.between(0, 2000) };
    if (kind === 'put' && objects.has(name)) this.#cluster.count('puts of exports that were repeated');
    if (!random.chance(this.#plan.faultChance)) return undefined;
    const delayMs = random.between(0, 8000);
    return random.pick<ObjectFault>([
      { kind: 'fail', code: 'UNAVAILABLE' },
      { kind: 'lose-answer' },
      { kind: 'happen-later', delayMs },
      { kind: 'delay', delayMs },
    ]);
  }
}

function writerOf(
  { shard, epoch, forks = [] }: FileShard,
  fromSeq: number,
  work: () => Promise<void>,
): ExportFileWriter {
  const values: string[] = [];
  const timesMs: number[] = [];
  return {
    get nextSeq() {
      return fromSeq + values.length;
    },
    get bytes() {
      return values.join().length;
    },
    async add(batches, toSeq = Infinity) {
      await work();
      for (const batch of batches) {
        if (batch.firstSeq >= toSeq) return;
        values.push(...valuesOf(batch).slice(fromSeq + values.length - batch.firstSeq, toSeq - batch.firstSeq));
        while (timesMs.length < values.length) timesMs.push(Math.floor(batch.appendTimeMs));
      }
    },
    async finish(name) {
      await work();
      const range = { fromSeq, toSeq: fromSeq + values.length };
      const data = Buffer.from(JSON.stringify({ shard, epoch, fromSeq, values, timesMs } satisfies StoredFile));
      const lastAppendMs = timesMs.at(-1) ?? 0;
      const file = { ...range, rows: values.length, bytes: data.length };
      const piece = { ...file, offset: 0, crc32: crc32(data), sizes: [], lastAppendMs, minNanos: '0', maxNanos: '0' };
      const { bytes, checksum } = encodeIndexEntry({ version: indexVersion, object: name, forks, pieces: [piece] });
      const entry = { name: indexName({ shard, epoch }, { ...range, lastAppendMs, checksum }), parts: [bytes] };
      return { ...file, objects: [entry, { name, parts: [data] }] };
    },
  };
}
