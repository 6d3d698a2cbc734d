/**
 * Opens and caches the stores at the locations of exports. A marker object ties a location to one export. It is read
 * before every step, so a directory that is not shared, or no longer mounted, gets no object.
 */
import { isDeepStrictEqual } from 'node:util';
import * as z from 'zod';
import { orAborted } from '../../../lib/async/abort.js';
import { LogboomError } from '../../../lib/base/errors.js';
import { Semaphore } from '../../../lib/async/semaphore.js';
import type { Configuration } from '../../../server/config/index.js';
import { isObjectStoreError, parseObjectStoreLocation } from '../../../core/object-store/index.js';
import type { ObjectOptions, ObjectStore, ObjectStoreLocation } from '../../../core/object-store/index.js';
import type { ExportPorts } from '../common/ports.js';
import { specSchema, type Definition } from '../common/state.js';
import { ownPrefix } from '../files/names.js';
import { locationNotAllowed, locationsOverlap, requireAllowed, type AllowedLocation } from './allowed.js';

export interface ExportStoresParts extends Pick<ExportPorts, 'openStore' | 'isLink'> {
  readonly configuration: Configuration;
  readonly dataDirectory: string;
}

type Check = (name: string, options?: ObjectOptions) => Promise<void>;
type Access = 'read' | 'write';
type Claimant = Pick<Definition, 'id' | 'name' | 'topic' | 'location' | 'spec'>;
/** `trial` is a copy of the marker under a name of its own, which other nodes look for before the location is claimed. */
export type MarkerKind = 'final' | 'trial';

const markerName = `${ownPrefix}export.json`;
const markerBytesMax = 256 * 1024;
const probePrefix = `${ownPrefix}probe/`;
const trialName = (id: number): string => `${probePrefix}export-${id}.json`;
const markerSchema = z.object({
  version: z.literal(1),
  id: z.int(),
  name: z.string(),
  topic: z.string(),
  spec: specSchema,
});
type Marker = z.infer<typeof markerSchema>;

/** The limit allows more than two stores for each possible export. The least recently used store is closed. */
const openStoresMax = 256;
/**
 * The limit on concurrent checks below one entry of the setting. A call to a file server that hangs keeps one of the
 * threads that the write-ahead log needs too.
 */
const linkChecksMax = 2;

export const unusable = (message: string): LogboomError => new LogboomError('EXPORT_LOCATION_UNUSABLE', message);

export class ExportStores {
  readonly #parts: ExportStoresParts;
  readonly #entries: readonly ObjectStoreLocation[];
  /** The locations of the node's own files. */
  readonly #own: readonly ObjectStoreLocation[];
  readonly #stores = new Map<string, Promise<ObjectStore>>();
  /** The key is the directory of the setting's entry. */
  readonly #linkChecks = new Map<string, Semaphore>();
  readonly #stopping: AbortSignal;

  constructor(parts: ExportStoresParts, stopping: AbortSignal) {
    this.#parts = parts;
    this.#stopping = stopping;
    const { export: settings, snapshots } = parts.configuration;
    const parse = (text: string): ObjectStoreLocation => parseObjectStoreLocation('location', text, process.cwd());
    this.#entries = settings.allowedLocations.map(parse);
    this.#own = [parts.dataDirectory, snapshots.repository].filter((text) => text !== '').map(parse);
  }

  /** @throws LogboomError INVALID_ARGUMENT, EXPORT_LOCATION_NOT_ALLOWED */
  resolve(text: string): AllowedLocation {
    const allowed = requireAllowed(text, this.#entries);
    if (this.#own.some((own) => locationsOverlap(own, allowed.location)))
      throw locationNotAllowed(
        "the location overlaps the node's data directory or snapshot repository; choose another",
      );
    return allowed;
  }

  /**
   * Returns the export's store, after its marker was seen there.
   *
   * @throws ObjectStoreError; LogboomError EXPORT_LOCATION_NOT_ALLOWED, EXPORT_LOCATION_UNUSABLE
   */
  async open(
    { location, markerId }: Pick<Definition, 'location' | 'markerId'>,
    access: Access,
    signal: AbortSignal,
    kind: MarkerKind = 'final',
  ): Promise<ObjectStore> {
    // A store that is opened for writing makes its directory, so the marker is read through another.
    const store = await orAborted(this.#store(location, 'read'), signal);
    const name = kind === 'trial' ? trialName(markerId) : markerName;
    const marker = await readMarker(store, signal, name);
    if (marker?.id !== markerId) {
      const problem = marker === undefined ? `has no ${name}` : 'has the marker of another export';
      throw unusable(`${store.description} ${problem}; a directory must be shared by all nodes, and mounted`);
    }
    return access === 'read' ? store : orAborted(this.#store(location, 'write'), signal);
  }

  /**
   * Writes the marker of a new export, or adopts the one that is there. Returns the marker's id.
   *
   * A marker is never deleted: the request could arrive late, and remove the marker of an export that was created
   * since.
   *
   * @param confirm throws if another node cannot use the location, which then stays as it was
   * @throws ObjectStoreError; LogboomError EXPORT_LOCATION_NOT_ALLOWED, EXPORT_LOCATION_UNUSABLE
   */
  async claim(
    { id, name, topic, location, spec }: Claimant,
    adopts: boolean,
    confirm: (markerId: number, kind: MarkerKind) => Promise<void>,
    signal: AbortSignal,
  ): Promise<number> {
    // The directory may have been removed since the store was opened.
    await this.#close(`write ${location}`);
    const store = await orAborted(this.#store(location, 'write'), signal);
    let marker = await readMarker(store, signal);
    if (marker === undefined) {
      const other = (await store.list('', { limit: 100, signal })).find((each) => !each.name.startsWith(probePrefix));
      if (other !== undefined) throw unusable(`${store.description} is not empty; choose a new directory or prefix`);
      const own: Marker = { version: 1, id, name, topic, spec };
      const parts = [Buffer.from(`${JSON.stringify(own)}\n`)];
      try {
        await store.putIfAbsent(trialName(id), parts, { signal });
        await confirm(id, 'trial');
      } finally {
        // A copy that stays behind does no harm.
        const deleted = store.delete([trialName(id)], { signal: this.#stopping }).catch(() => {});
        await orAborted(deleted, signal);
      }
      await store.putIfAbsent(markerName, parts, { signal });
      marker = await readMarker(store, signal);
    }
    if (marker?.id === id) return id;
    if (!adopts) {
      const advice = 'choose another location, or adopt its objects if that export is gone';
      throw unusable(`${store.description} has the marker of another export; ${advice}`);
    }
    if (marker?.topic !== topic || !isDeepStrictEqual(marker.spec, spec)) {
      const what = 'topic, format, compression, filter, columns or prefixes';
      throw unusable(`the objects at ${store.description} have another ${what}, so they cannot be adopted`);
    }
    await confirm(marker.id, 'final');
    return marker.id;
  }

  /** The caller must first abort the signal that it gave to the constructor. */
  async close(): Promise<void> {
    await Promise.all([...this.#stores.keys()].map((key) => this.#close(key)));
  }

  #store(text: string, access: Access): Promise<ObjectStore> {
    this.#stopping.throwIfAborted();
    const key = `${access} ${text}`;
    const store = this.#stores.get(key) ?? this.#openNew(text, access);
    this.#stores.delete(key);
    this.#stores.set(key, store);
    store.catch(() => this.#stores.get(key) === store && this.#stores.delete(key));
    const [oldest = ''] = this.#stores.keys();
    if (this.#stores.size > openStoresMax) void this.#close(oldest);
    return store;
  }

  async #close(key: string): Promise<void> {
    const store = this.#stores.get(key);
    this.#stores.delete(key);
    await store?.then((opened) => opened.close()).catch(() => {});
  }

  async #openNew(text: string, access: Access): Promise<ObjectStore> {
    const { location, entry } = this.resolve(text);
    const signal = this.#stopping;
    const open = (): Promise<ObjectStore> =>
      this.#parts.openStore(location, { withoutProbe: access === 'read', probePrefix, signal });
    if (location.kind !== 'file' || entry.kind !== 'file') return open();
    const slots = this.#linkChecks.get(entry.directory) ?? new Semaphore(linkChecksMax);
    this.#linkChecks.set(entry.directory, slots);
    const check: Check = async (name, options) => {
      const until = options?.signal ?? signal;
      const release = await slots.acquire(1, until);
      await orAborted(this.#requireNoLink(entry.directory, `${location.directory}/${name}`).finally(release), until);
    };
    await check('.staging');
    await check(probePrefix);
    return checked(await open(), check);
  }

  /** The entry itself may lead through links, because the operator wrote it. Below it a link could lead anywhere. */
  async #requireNoLink(root: string, path: string): Promise<void> {
    let reached = root === '/' ? '' : root;
    for (const part of path.slice(root.length).split('/')) {
      if (part === '') continue;
      reached += `/${part}`;
      if (await this.#parts.isLink(reached))
        throw locationNotAllowed(
          `${reached} is a symbolic link, and exports follow none below export.allowedLocations`,
        );
    }
  }
}

/** A link may be made at any time, so every name is checked when it is used. */
function checked(store: ObjectStore, check: Check): ObjectStore {
  return {
    description: store.description,
    ...(store.pageObjects === undefined ? {} : { pageObjects: store.pageObjects }),
    putIfAbsent: async (name, parts, options) => {
      await Promise.all([check('.staging', options), check(name, options)]);
      return store.putIfAbsent(name, parts, options);
    },
    get: (name, options) => check(name, options).then(() => store.get(name, options)),
    list: (prefix, options) => check(prefix, options).then(() => store.list(prefix, options)),
    delete: (names, options) =>
      Promise.all(names.map((name) => check(name, options))).then(() => store.delete(names, options)),
    close: () => store.close(),
  };
}

async function readMarker(store: ObjectStore, signal: AbortSignal, name = markerName): Promise<Marker | undefined> {
  let bytes: Uint8Array;
  try {
    bytes = await store.get(name, { bytesMax: markerBytesMax, signal });
  } catch (error) {
    if (isObjectStoreError(error, 'NOT_FOUND')) return undefined;
    throw error;
  }
  try {
    return markerSchema.parse(JSON.parse(new TextDecoder().decode(bytes)));
  } catch {
    throw unusable(`${name} at ${store.description} is damaged, or of a newer version`);
  }
}
