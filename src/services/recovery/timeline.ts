/** One topic's shards in the confirmed snapshots of one partition. There may be thousands, so they are searched and opened on demand. */
import { isUnusable, newestLsn, unlessUnusable } from '../../core/snapshot/index.js';
import { isRecovering, outlineStreams, type StreamOutline } from '../../core/streams/index.js';
import { asLsn } from '../../lib/base/ids.js';
import { topicOfStream } from '../../lib/base/shards.js';
import { snapshotReader } from '../../server/restore/snapshot-reader.js';
import { readManifest, type SnapshotSource } from './snapshot-shard.js';

interface Snapshot {
  readonly manifest: string;
  readonly createdUnixMs: number;
  readonly streams: readonly StreamOutline[];
}

/** A shard in one snapshot. Indexes count from the oldest snapshot. */
export interface ShardVersion extends Omit<Snapshot, 'streams'> {
  readonly index: number;
  readonly stream: StreamOutline;
}

/** A recovered stream shows its first creation to users. Here the time counts from which it has had its name. */
export const beganMsOf = ({ createdMs, recovery }: StreamOutline): number => recovery?.beganMs || createdMs;

/** Each step back is this much longer than the last, so that 3,000 snapshots take under 40 steps. */
const stepGrowth = 1.2;

export class Timeline {
  readonly source: SnapshotSource;
  /** The problems of the snapshots that were passed over, by index. */
  readonly damage: Map<number, string> = new Map();
  readonly #topic: string;
  readonly #manifests: readonly string[];
  readonly #opened = new Map<number, Snapshot | undefined>();

  static async open(source: SnapshotSource, topic: string, lsnMax = Infinity): Promise<Timeline> {
    const entries = await source.archive.candidates(asLsn(0), { signal: source.signal });
    return new Timeline(source, topic, entries.flatMap(({ name, lsn }) => (lsn <= lsnMax ? name : [])).reverse());
  }

  private constructor(source: SnapshotSource, topic: string, manifests: readonly string[]) {
    this.source = source;
    this.#topic = topic;
    this.#manifests = manifests;
  }

  get newestLsn(): number {
    return newestLsn(this.#manifests);
  }

  has(manifest: string): boolean {
    return this.#manifests.includes(manifest);
  }

  /** Returns the time of the oldest snapshot. */
  async startMs(): Promise<number | undefined> {
    return (await this.#at(0).catch(unlessUnusable))?.createdUnixMs;
  }

  async versionAt(index: number, name: string): Promise<ShardVersion | undefined> {
    const snapshot = await this.#at(index);
    const stream = snapshot?.streams.find((each) => each.name === name);
    return snapshot && stream && { index, manifest: snapshot.manifest, createdUnixMs: snapshot.createdUnixMs, stream };
  }

  /**
   * Returns the versions of the streams that had the name just before a time, oldest first. A manifest is dated when its upload ends, so
   * only the second snapshot after that time is sure to have a later state.
   */
  async versionsAround(timeMs: number, name: string): Promise<ShardVersion[]> {
    const before = await this.#indexBefore(timeMs);
    const versions: ShardVersion[] = [];
    for (let index = before; index <= before + 2; index += 1) {
      const version = await this.versionAt(index, name);
      if (version !== undefined && (index === before || version.stream.createdMs < timeMs)) versions.push(version);
    }
    return versions;
  }

  /** Returns the newest version of the same stream for which `holds`, or else `first`. Once it is false, it must stay false. */
  async lastWhere(first: ShardVersion, holds: (stream: StreamOutline) => boolean): Promise<ShardVersion> {
    const { id, name } = first.stream;
    const last = await this.#lastIndexWhere(first.index, async (index) => {
      const stream = (await this.versionAt(index, name))?.stream;
      return stream?.id === id && holds(stream);
    });
    return (await this.versionAt(last, name)) ?? first;
  }

  /** Looks back from a time for the last version for which `holds`. It can miss a stream that lived briefly and long before. */
  async lookBack(
    timeMs: number,
    name: string,
    holds: (stream: StreamOutline) => boolean,
  ): Promise<ShardVersion | undefined> {
    const end = (await this.#indexBefore(timeMs)) + 1;
    for (let distance = 1; ; distance = Math.ceil(distance * stepGrowth)) {
      // The oldest snapshots are the next to be collected, and a recovery does not depend on this search.
      const version = await this.versionAt(Math.max(0, end - distance), name).catch(unlessUnusable);
      if (version !== undefined && version.index < end && holds(version.stream)) return this.lastWhere(version, holds);
      if (distance >= end) return undefined;
    }
  }

  #indexBefore(timeMs: number): Promise<number> {
    const { archive, signal } = this.source;
    return this.#lastIndexWhere(-1, async (index) => {
      const createdUnixMs = await archive.createdUnixMs(this.#manifests[index] ?? '', { signal });
      return (createdUnixMs ?? (await this.#at(index))?.createdUnixMs ?? 0) < timeMs;
    });
  }

  async #lastIndexWhere(known: number, holds: (index: number) => Promise<boolean>): Promise<number> {
    let low = known;
    let high = this.#manifests.length;
    while (high - low > 1) {
      const middle = (low + high) >> 1;
      if (await holds(middle)) low = middle;
      else high = middle;
    }
    return low;
  }

  async #at(index: number): Promise<Snapshot | undefined> {
    if (!this.#opened.has(index)) this.#opened.set(index, await this.#read(index));
    return this.#opened.get(index);
  }

  /** The one before it stands in for a damaged snapshot, which keeps the order that the searches need. */
  async #read(index: number): Promise<Snapshot | undefined> {
    const { archive, signal } = this.source;
    const name = this.#manifests[index];
    if (name === undefined) return undefined;
    try {
      const manifest = await readManifest(this.source, name);
      const reader = await snapshotReader(archive, manifest, signal);
      const found = await outlineStreams(reader, (stream) => topicOfStream(stream) === this.#topic);
      const streams = found
        .filter((stream) => !isRecovering(stream))
        .map((stream) => ({ ...stream, createdMs: beganMsOf(stream) }));
      return { manifest: name, createdUnixMs: manifest.createdUnixMs, streams };
    } catch (error) {
      if (!isUnusable(error) || error.reason === 'SNAPSHOT_NOT_FOUND') throw error;
      this.damage.set(index, error.message);
      return this.#at(index - 1);
    }
  }
}
