import { createHash } from 'node:crypto';
import { crc32 } from '@node-rs/crc32';

/** A fingerprint hashes this many bytes at the start of the file, and as many before its offset. */
export const edgeBytes = 4096;

/** The first and the last bytes of the content before `offset`. Offsets count decompressed bytes. */
export interface Edges {
  readonly offset: number;
  readonly head: Buffer;
  readonly tail: Buffer;
  readonly sum?: number | undefined;
}

/**
 * A position in some content, with enough to recognize that content under another name, inode or compression. The head alone
 * would confuse files that share a beginning, the tail alone files that repeat a line.
 */
export interface Fingerprint {
  readonly offset: number;
  readonly head: string;
  readonly tail: string;
  /** The CRC-32 of all content before the offset, where all of it was read. */
  readonly sum?: number | undefined;
}

export const noEdges: Edges = { offset: 0, head: Buffer.alloc(0), tail: Buffer.alloc(0), sum: 0 };

export function hashOf(bytes: Buffer): string {
  return createHash('sha256').update(bytes).digest('base64url').slice(0, 22);
}

export function fingerprintOfEdges({ offset, head, tail, sum }: Edges): Fingerprint {
  return { offset, head: hashOf(head), tail: hashOf(tail), sum };
}

export function fits(edges: Edges | undefined, fingerprint: Fingerprint): edges is Edges {
  return (
    edges?.offset === fingerprint.offset &&
    hashOf(edges.head) === fingerprint.head &&
    hashOf(edges.tail) === fingerprint.tail
  );
}

/** Returns the edges after `bytes` are appended. The result holds copies, so the caller may reuse `bytes`. */
export function extended({ offset, head, tail, sum }: Edges, bytes: Buffer): Edges {
  return {
    offset: offset + bytes.length,
    head: head.length < edgeBytes ? Buffer.concat([head, bytes.subarray(0, edgeBytes - head.length)]) : head,
    tail: Buffer.concat([tail, bytes.subarray(-edgeBytes)]).subarray(-edgeBytes),
    sum: sum === undefined || bytes.length === 0 ? sum : crc32(bytes, sum),
  };
}
