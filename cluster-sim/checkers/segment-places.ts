/** Where a node keeps a segment, as docs/formats/segments.md says, and how a sound copy is told. */
import { Sha256 } from '../engine/sha256.js';
import type { KnownSegment } from './history-book.js';

export const segmentPath = ({ partitionId, id, sha256 }: KnownSegment): string =>
  `/data/partitions/${partitionId}.segments/${id}-${sha256.slice(0, 16)}.seg`;

export const damageListPath = ({ partitionId }: KnownSegment): string =>
  `/data/partitions/${partitionId}.segments/damaged`;

/** Captures the partition, the id, and the ending of a file that is still being written. */
export const segmentPaths = /\/(\d+)\.segments\/(\d+)-[0-9a-f]{16}\.seg(\.part)?$/;

export const isOfSegments = (path: string): boolean => path.includes('.segments');

export const isSegment = (bytes: Uint8Array | undefined, { sha256 }: KnownSegment): boolean =>
  bytes !== undefined && new Sha256().add(bytes).digest() === sha256;
