/** The segments in the shared repository, compared with the manifests that name them and with what the log has sealed. */
import type { Surroundings } from '../nodes/surroundings.js';
import type { HistoryBook, KnownSegment } from './history-book.js';
import { segmentsOf, type Entry, type ManifestJson } from './manifest-segments.js';
import { isSegment } from './segment-places.js';

interface Archived {
  readonly lsn: number;
  readonly manifest: string;
  /** The names of objects, by segment id. */
  readonly segments: ReadonlyMap<number, string>;
}

interface StoredManifest {
  readonly lsn: number;
  readonly segments?: readonly Entry[];
}

const idOf = ({ name }: Entry): number => Number.parseInt(name, 10);

/** docs/formats/snapshots.md: `<cluster>/<partition>/segments/<id>-...` */
const placeOf = (name: string): { partitionId: number; id: number } | undefined => {
  const [, partition, folder, rest = ''] = name.split('/');
  return folder === 'segments' ? { partitionId: Number(partition), id: Number.parseInt(rest, 10) } : undefined;
};

export class SegmentObjects {
  readonly #cluster: Surroundings;
  readonly #history: HistoryBook;
  /** By partition, ascending. Those whose manifests a server has deleted are left out. */
  readonly #archived = new Map<number, Archived[]>();
  /** By name: when it was stored, or the last manifest that named it was deleted. */
  readonly #neededAtMs = new Map<string, number>();
  /** By name: snapshots up to this LSN may not know that it was damaged. */
  readonly #excusedLsn = new Map<string, number>();
  /** By node and name: when it has last asked for the object. */
  readonly #readAtMs = new Map<string, number>();
  readonly #damagedAtMs = new Map<string, number>();
  /** The objects that archived snapshots have named for each. */
  readonly #named = new Map<KnownSegment, Set<string>>();
  /** Those whose object was harmed although it might be the only copy: up to which LSN a snapshot may find it so. */
  readonly #lostUntilLsn = new Map<KnownSegment, number>();
  /** By partition and LSN of a confirmed snapshot: the ids of the segments that it calls remote. */
  readonly #confirmedRemote = new Map<string, number[]>();
  /** The stored objects whose hash is right. */
  readonly #sound = new WeakSet<object>();

  constructor(cluster: Surroundings, history: HistoryBook) {
    this.#cluster = cluster;
    this.#history = history;
    cluster.objects.onChange = (name, change) => (change === 'put' ? this.#stored(name) : this.#deleted(name));
  }

  /** @param manifest the name of its object */
  archived(partitionId: number, lsn: number, manifest: string): void {
    const { objects, verdict } = this.#cluster;
    const segments = objects.damaged.has(manifest) ? undefined : this.#namedBy(manifest);
    if (segments === undefined) return;
    this.#archived.set(partitionId, [...(this.#archived.get(partitionId) ?? []), { lsn, manifest, segments }]);
    const require = (holds: boolean, what: string): void =>
      verdict.require(holds, 'archived-segments-are-whole', () => `partition ${partitionId}, ${manifest}: ${what}`);
    const sealed = this.#history.of(partitionId).segmentsAt(lsn);
    require(segments.size === sealed.length, `names ${segments.size} segments, and its state ${sealed.length}`);
    const missing = new Set(
      this.#entriesOf(manifest)
        ?.filter(({ place }) => place === 'missing')
        .map(idOf),
    );
    for (const segment of sealed) {
      const name = segments.get(segment.id) ?? '';
      this.#named.set(segment, (this.#named.get(segment) ?? new Set<string>()).add(name));
      const isExcused = lsn <= Math.max(this.#excusedLsn.get(name) ?? 0, this.#lostUntilLsn.get(segment) ?? 0);
      if (missing.has(segment.id)) {
        this.#cluster.count('segments that a snapshot called missing');
        verdict.require(isExcused, 'segments-keep-a-copy', () => `${manifest} calls ${name} missing`);
      }
      require(isExcused || this.#isSound(name, segment), `segment ${segment.id} (${name}) is missing or damaged`);
    }
    if (sealed.length > (this.#cluster.plan.snapshots?.pageSegments ?? Infinity))
      this.#cluster.count('snapshots archived with pages');
    if (sealed.length > 0) this.#cluster.count('snapshots archived with segments');
  }

  /** A node asks to store an object. It need not know of snapshots that its replica has not heard of, or cannot read. */
  uploads(name: string, knownLsn: (partitionId: number) => number): void {
    const { verdict, plan, objects } = this.#cluster;
    const place = placeOf(name);
    if (place === undefined || plan.snapshots?.objects.misreadPerMillion !== 0) return;
    // A leader that is back from a copy of the repository repairs what it stored there, while a new snapshot may overtake it.
    if (objects.elsewhere.has(name)) return;
    const known = this.#archived.get(place.partitionId)?.find(({ lsn }) => lsn === knownLsn(place.partitionId));
    const earlier = known?.segments.get(place.id);
    if (known === undefined || earlier === undefined) return;
    verdict.require(
      this.#excusedLsn.has(earlier) || this.#read(known.manifest) === undefined,
      'archived-segments-are-whole',
      () => `partition ${place.partitionId}: ${name} is uploaded, although ${known.manifest} has it as ${earlier}`,
    );
  }

  reads(nodeId: number, name: string): void {
    if (placeOf(name) !== undefined) this.#readAtMs.set(`${nodeId} ${name}`, this.#cluster.world.nowMs);
  }

  wasArchived(segment: KnownSegment): boolean {
    return this.#named.has(segment);
  }

  /** The ids of the segments that a confirmed snapshot of that LSN calls remote, whether or not it is archived. */
  remoteIn(partitionId: number, lsn: number): readonly number[] {
    return this.#confirmedRemote.get(`${partitionId} ${lsn}`) ?? [];
  }

  /** Why the node must not rely on the repository for the segment. Damage that came after its read is no fault of the node. */
  whyNotKept(nodeId: number, segment: KnownSegment): string | undefined {
    const names = [...(this.#named.get(segment) ?? [])];
    if (names.length === 0) return 'no archived snapshot names it';
    const isKept = (name: string): boolean => {
      const readAtMs = this.#readAtMs.get(`${nodeId} ${name}`);
      return readAtMs !== undefined && (this.#isSound(name, segment) || readAtMs <= (this.#damagedAtMs.get(name) ?? 0));
    };
    return names.some(isKept) ? undefined : `it has not read a sound ${names.join(' or ')}`;
  }

  /** Sound, or about to be put back. */
  hasCopy(segment: KnownSegment): boolean {
    if (this.#lostUntilLsn.get(segment) === Infinity || this.soundObjectOf(segment) !== undefined) return true;
    return this.objectsOf(segment).some((name) => this.#isSound(name, segment));
  }

  wasLost(segment: KnownSegment): boolean {
    return this.#lostUntilLsn.has(segment);
  }

  /** Harms a sound object whether or not a disk has the file. Answers what puts it back, as from a bucket's old versions. */
  lose(segment: KnownSegment, name: string, bytes: Uint8Array | undefined): () => void {
    const { objects, checker } = this.#cluster;
    const original = objects.objects.get(name);
    this.#lostUntilLsn.set(segment, Infinity);
    this.damage(name, bytes);
    return () => {
      this.#lostUntilLsn.set(segment, checker.truth(segment.partitionId)?.committedLsn ?? 0);
      const isLive = !this.#history.of(segment.partitionId).ended.has(segment.id);
      if (original !== undefined && isLive && !this.hasCopy(segment)) objects.objects.set(name, original);
    };
  }

  /** The object that the newest archived snapshot has for the segment, unless it is damaged. */
  soundObjectOf(segment: KnownSegment): string | undefined {
    const name = this.#archived.get(segment.partitionId)?.at(-1)?.segments.get(segment.id);
    return name !== undefined && this.#isSound(name, segment) ? name : undefined;
  }

  /** Whether the newest archived snapshot names an object for the segment that is not sound. */
  isDamaged(segment: KnownSegment): boolean {
    const newest = this.#archived.get(segment.partitionId)?.at(-1);
    if (newest === undefined || !newest.segments.has(segment.id)) return false;
    return this.soundObjectOf(segment) === undefined && this.#read(newest.manifest) !== undefined;
  }

  objectsOf({ partitionId, id }: KnownSegment): string[] {
    return [...this.#cluster.objects.objects.keys()].filter((name) => name.includes(`/${partitionId}/segments/${id}-`));
  }

  /** Replaces what is stored; undefined removes it. No snapshot notices a change that keeps the size, since none reads it again. */
  damage(name: string, bytes: Uint8Array | undefined): void {
    const { objects, checker, plan } = this.#cluster;
    const isSameSize = bytes !== undefined && bytes.length === objects.objects.get(name)?.bytes.length;
    // With pages, other damage stays unseen until the audit comes round. The run's ending still demands the repair.
    const isUnseen = isSameSize || plan.snapshots?.pageSegments !== undefined;
    const committedLsn = checker.truth(placeOf(name)?.partitionId ?? 0)?.committedLsn ?? 0;
    this.#excusedLsn.set(name, isUnseen ? Infinity : committedLsn);
    this.#damagedAtMs.set(name, this.#cluster.world.nowMs);
    objects.damage(name, bytes);
  }

  /** One that no manifest names, although a snapshot was archived after its upload. Until then the next attempt may take it up. */
  orphan(): string | undefined {
    const names = [...this.#cluster.objects.objects.keys()];
    const manifests = names.filter((name) => name.includes('/manifests/')).map((name) => this.#namedBy(name));
    // A collector deletes nothing beside a manifest that it cannot read.
    if (manifests.includes(undefined)) return undefined;
    const named = new Set(manifests.flatMap((segments) => [...(segments?.values() ?? [])]));
    return names.find((name) => {
      const place = placeOf(name);
      if (place === undefined || named.has(name)) return false;
      return Number(name.split('-').at(-2)) <= (this.#archived.get(place.partitionId)?.at(-1)?.lsn ?? 0);
    });
  }

  #confirmed(manifest: string): void {
    const { lsn, segments = [] } = this.#read(manifest) ?? {};
    const remote = segments.filter(({ place }) => place === 'remote').map(idOf);
    if (remote.length > 0) this.#confirmedRemote.set(`${manifest.split('/')[1]} ${lsn}`, remote);
  }

  #stored(name: string): void {
    if (name.includes('/confirmations/')) return this.#confirmed(name.replace('/confirmations/', '/manifests/'));
    if (placeOf(name) === undefined) return;
    this.#cluster.count('segments uploaded');
    this.#neededAtMs.set(name, this.#cluster.world.nowMs);
  }

  #deleted(name: string): void {
    const { world, verdict, plan, objects } = this.#cluster;
    const partitionId = Number(name.split('/')[1]);
    const archived = this.#archived.get(partitionId) ?? [];
    const at = archived.findIndex(({ manifest }) => manifest === name);
    const [gone] = at < 0 ? [] : archived.splice(at, 1);
    if (!objects.damaged.has(name))
      for (const each of gone?.segments.values() ?? []) this.#neededAtMs.set(each, world.nowMs);
    const id = placeOf(name)?.id;
    if (id === undefined) return;
    this.#cluster.count('objects of segments collected');
    const kept = archived.find(({ manifest, segments }) => segments.get(id) === name && !objects.damaged.has(manifest));
    verdict.require(
      kept === undefined,
      'needed-segments-stay',
      () => `${name} is deleted, and ${kept?.manifest} names it`,
    );
    // A purge goes by an order of events, and waits for no grace period.
    if (plan.erasure !== undefined) return;
    const idleMs = world.nowMs - (this.#neededAtMs.get(name) ?? 0);
    // Clocks drift.
    const graceMs = (plan.snapshots?.graceMs ?? 0) / 2;
    verdict.require(
      idleMs >= graceMs,
      'needed-segments-stay',
      () => `${name} is deleted ${idleMs} ms after it was needed`,
    );
  }

  #isSound(name: string, segment: KnownSegment): boolean {
    const object = this.#cluster.objects.objects.get(name);
    if (object !== undefined && !this.#sound.has(object) && isSegment(object.bytes, segment)) this.#sound.add(object);
    return object !== undefined && this.#sound.has(object);
  }

  /** Undefined if the manifest is not in the shared repository, or was damaged. */
  #namedBy(manifest: string): Map<number, string> | undefined {
    const entries = this.#entriesOf(manifest);
    const folder = `${manifest.slice(0, manifest.indexOf('/manifests/'))}/segments/`;
    return entries && new Map(entries.map((entry) => [idOf(entry), folder + entry.name]));
  }

  #entriesOf(manifest: string): readonly Entry[] | undefined {
    const read = this.#read(manifest);
    return read && (read.segments ?? []);
  }

  #read(manifest: string): StoredManifest | undefined {
    const { objects } = this.#cluster;
    const bytesOf = (name: string): Uint8Array | undefined =>
      objects.damaged.has(name) ? undefined : objects.objects.get(name)?.bytes;
    const bytes = bytesOf(manifest);
    if (bytes === undefined) return undefined;
    const json = JSON.parse(new TextDecoder().decode(bytes)) as ManifestJson;
    const segments = segmentsOf(manifest, json, bytesOf);
    return segments && { lsn: json.lsn, segments };
  }
}
