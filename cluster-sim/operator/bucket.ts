/** Reads a repository's objects as docs/formats/snapshots.md describes them. */
import type { KnownSegment } from '../checkers/history-book.js';
import { segmentsOf, type ManifestJson } from '../checkers/manifest-segments.js';
import { isSegment } from '../checkers/segment-places.js';
import type { StoredObject } from '../memory-object-store.js';

export type Bucket = Map<string, StoredObject>;

export const identityObject = 'repository.json';

export interface StoredSnapshot {
  readonly manifest: string;
  readonly lsn: number;
  /** The names of its objects. */
  readonly chunks: readonly string[];
  readonly segments: readonly string[];
}

export const confirmationOf = (manifest: string): string => manifest.replace('/manifests/', '/confirmations/');

/** The name of a segment's object is `<id>-<hash>-...`. */
export const hashOf = (object: string): string => object.slice(object.lastIndexOf('/')).split('-')[1] ?? '';

export const namesIn = (bucket: Bucket, beginning: string): string[] =>
  [...bucket.keys()].filter((name) => name.startsWith(beginning));

/** Returns undefined if the manifest is gone, or too damaged to be parsed. */
export function snapshotOf(bucket: Bucket, manifest: string): StoredSnapshot | undefined {
  const folder = manifest.slice(0, manifest.indexOf('/manifests/'));
  try {
    const json = JSON.parse(new TextDecoder().decode(bucket.get(manifest)?.bytes)) as ManifestJson;
    const { lsn, chunks } = json;
    const segments = segmentsOf(manifest, json, (name) => bucket.get(name)?.bytes) ?? [];
    return {
      manifest,
      lsn,
      chunks: chunks.map(({ name }) => `${folder}/chunks/${name}`),
      segments: segments.map(({ name }) => `${folder}/segments/${name}`),
    };
  } catch {
    return undefined;
  }
}

/** Returns the newest first. */
export const confirmedSnapshots = (bucket: Bucket, prefix: string, partitionId: number): StoredSnapshot[] =>
  namesIn(bucket, `${prefix}/${partitionId}/manifests/`)
    .filter((manifest) => bucket.has(confirmationOf(manifest)))
    .sort()
    .flatMap((manifest) => snapshotOf(bucket, manifest) ?? []);

export const objectsOf = (
  bucket: Bucket,
  prefixes: readonly string[],
  { partitionId, id, sha256 }: KnownSegment,
): string[] => prefixes.flatMap((prefix) => namesIn(bucket, `${prefix}/${partitionId}/segments/${id}-${sha256}-`));

export const hasIntactObject = (bucket: Bucket, prefixes: readonly string[], segment: KnownSegment): boolean =>
  objectsOf(bucket, prefixes, segment).some((name) => isSegment(bucket.get(name)?.bytes, segment));
