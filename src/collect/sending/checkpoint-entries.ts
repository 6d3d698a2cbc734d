/**
 * The checkpoints of a producer's sources, as entries of its own checkpoint. HASH stands for the id of a source, which
 * may be long.
 *
 * ```
 * HASH              JSON: {"id":"file:/var/log/app.log","generation":1767225600000}, and "ended":true after its last
 * slice
 * HASH/PART/NAME    the source's entry NAME, in parts of 64 KiB that are numbered from 0
 * ```
 */
import { createHash } from 'node:crypto';
import { lastingCopy } from './lasting-copy.js';

type SourceCheckpoint = ReadonlyMap<string, Buffer>;

export interface StoredSource {
  /** See the agent's `SourcePosition.generation`. */
  readonly generation: number;
  readonly hasEnded: boolean;
  readonly checkpoint: SourceCheckpoint;
}

/** The new value of each changed key. An undefined value removes the entry. */
export type CheckpointEdits = Map<string, Buffer | undefined>;

/** Every server accepts values of this size. */
const partBytes = 64 * 1024;
const hashLength = 16;
/** The overhead that the server counts per entry, besides its key and value. */
const entryFramingBytes = 16;

/** The entries that the server will hold for one source once all pending edits are stored. */
export class SourceEntries {
  readonly #id: string;
  readonly #hash: string;
  #entries: ReadonlyMap<string, Buffer>;
  #header: { readonly generation: number; readonly hasEnded: boolean; readonly value: Buffer } | undefined;

  constructor(id: string, entries: ReadonlyMap<string, Buffer> = new Map()) {
    this.#id = id;
    this.#hash = createHash('sha256').update(id).digest('base64url').slice(0, hashLength);
    this.#entries = entries;
  }

  /** Returns the edits that store `source`, or remove all entries if it is undefined. Call `apply` once they are queued. */
  change(source: StoredSource | undefined): { readonly edits: CheckpointEdits; readonly apply: () => void } {
    const entries = source === undefined ? new Map<string, Buffer>() : this.#encode(source);
    const edits: CheckpointEdits = new Map();
    for (const [key, value] of entries) {
      const before = this.#entries.get(key);
      if (before !== value && before?.equals(value) !== true) edits.set(key, value);
    }
    for (const key of this.#entries.keys()) if (!entries.has(key)) edits.set(key, undefined);
    return { edits, apply: () => void (this.#entries = entries) };
  }

  #encode({ generation, hasEnded, checkpoint }: StoredSource): Map<string, Buffer> {
    if (this.#header?.generation !== generation || this.#header.hasEnded !== hasEnded) {
      const value = Buffer.from(JSON.stringify({ id: this.#id, generation, ended: hasEnded || undefined }));
      const stored = this.#entries.get(this.#hash);
      this.#header = { generation, hasEnded, value: stored?.equals(value) ? stored : lastingCopy(value) };
    }
    const entries = new Map([[this.#hash, this.#header.value]]);
    for (const [name, value] of checkpoint) {
      entries.set(`${this.#hash}/0/${name}`, value.length <= partBytes ? value : value.subarray(0, partBytes));
      for (let at = partBytes; at < value.length; at += partBytes)
        entries.set(`${this.#hash}/${at / partBytes}/${name}`, value.subarray(at, at + partBytes));
    }
    return entries;
  }
}

export function bytesOfEdits(edits: CheckpointEdits): number {
  let bytes = 0;
  for (const [key, value] of edits) bytes += Buffer.byteLength(key) + (value?.length ?? 0) + entryFramingBytes;
  return bytes;
}

/** Returns the stored sources by id. Entries of another layout are ignored. */
export function decodeEntries(
  all: ReadonlyMap<string, Buffer>,
): Map<string, StoredSource & { readonly entries: SourceEntries }> {
  const groups = new Map<string, Map<string, Buffer>>();
  for (const [key, value] of all) {
    const hash = key.slice(0, hashLength);
    groups.set(hash, (groups.get(hash) ?? new Map<string, Buffer>()).set(key, value));
  }
  const sources = new Map<string, StoredSource & { readonly entries: SourceEntries }>();
  for (const [hash, group] of groups) {
    const { id, generation, ended } = parseHeader(group.get(hash));
    if (typeof id !== 'string' || typeof generation !== 'number') continue;
    const checkpoint = joinParts(hash, group);
    sources.set(id, { generation, hasEnded: ended === true, checkpoint, entries: new SourceEntries(id, group) });
  }
  return sources;
}

function parseHeader(value: Buffer | undefined): Record<string, unknown> {
  try {
    return { ...(JSON.parse(String(value)) as object) };
  } catch {
    return {};
  }
}

function joinParts(hash: string, group: ReadonlyMap<string, Buffer>): SourceCheckpoint {
  const checkpoint = new Map<string, Buffer>();
  const prefix = `${hash}/0/`;
  for (const [key, first] of group) {
    if (!key.startsWith(prefix)) continue;
    const name = key.slice(prefix.length);
    const parts = [first];
    for (let part; (part = group.get(`${hash}/${parts.length}/${name}`)) !== undefined;) parts.push(part);
    checkpoint.set(name, parts.length === 1 ? first : Buffer.concat(parts));
  }
  return checkpoint;
}
