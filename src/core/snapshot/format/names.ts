/**
 * Names in the repository; docs/formats/snapshots.md has the layout.
 *
 *     manifest   <2^53 - 1 - LSN, 14 hex>-<2^53 - 1 - term, 14 hex>-<replica id>-<8 random hex>.json
 *     chunk      <SHA-256 of its content, 64 hex>-<16 random hex>
 *     segment    <id>-<SHA-256 of the file, 64 hex>-<LSN of the snapshot that uploaded it>-<16 random hex>
 *
 * Manifests sort by descending LSN, then by descending term. Every upload has a unique name. So old and new leaders
 * never collide, and a delayed delete request cannot hit a later upload. src/core/snapshot/gc/collector.ts relies on this.
 */
import { assert } from '../../../lib/base/assert.js';
import { firstIndexWhere } from '../../../lib/base/binary-search.js';
import { asLsn, asTerm, type Lsn, type PartitionId, type ReplicaId, type Term } from '../../../lib/base/ids.js';
import type { Random } from '../../../lib/base/ports/random.js';
import type { SegmentRef } from '../../../lib/base/ports/segment-codec.js';
import { whole } from '../../../lib/base/whole-numbers.js';
import type { ManifestEntry } from '../common/types.js';

export const repositoryName = 'repository.json';
/** A repository has folders for a cluster, a partition and a kind of object, and none below those. */
export const folderLevels = 3;

const numberDigits = 14;
const manifestPattern = /^([0-9a-f]{14})-([0-9a-f]{14})-[1-9][0-9]{0,15}-[0-9a-f]{8}\.json$/;
const chunkPattern = /^([0-9a-f]{64})-[0-9a-f]{16}$/;
export const segmentPattern = /^([1-9][0-9]{0,15})-([0-9a-f]{64})-([1-9][0-9]{0,15})-[0-9a-f]{16}$/;
const clusterIdPattern = /^(?!\.{1,2}$)[A-Za-z0-9._-]{1,128}$/;

export const isClusterId = (text: string): boolean => clusterIdPattern.test(text);

/** Prefixes of a partition's objects. */
export interface PartitionPrefixes {
  /** The common prefix of all the other prefixes. */
  readonly partition: string;
  readonly manifests: string;
  /** A confirmation has the same name as its manifest. */
  readonly confirmations: string;
  readonly chunks: string;
  readonly segments: string;
  readonly claims: string;
  readonly objections: string;
  readonly fork: string;
  /** Each empty object here is named after a damaged chunk, or after the id of a damaged segment. */
  readonly damage: string;
}

export function partitionPrefixes(clusterId: string, partitionId: PartitionId): PartitionPrefixes {
  assert(isClusterId(clusterId), () => `the cluster id '${clusterId}' cannot be part of an object's name`);
  const partition = `${clusterId}/${partitionId}`;
  return {
    partition: `${partition}/`,
    manifests: `${partition}/manifests/`,
    confirmations: `${partition}/confirmations/`,
    chunks: `${partition}/chunks/`,
    segments: `${partition}/segments/`,
    claims: `${partition}/claims/`,
    objections: `${partition}/objections/`,
    fork: `${partition}/fork/`,
    damage: `${partition}/damage/`,
  };
}

export function manifestName(of: { lsn: Lsn; term: Term; replicaId: ReplicaId }, random: Random): string {
  return `${descending(of.lsn)}-${descending(of.term)}-${of.replicaId}-${randomHex(random, 1)}.json`;
}

/** The common name prefix of all manifests of one LSN. */
export const manifestPrefix = (lsn: Lsn): string => `${descending(lsn)}-`;

/** Returns undefined if `name` is not a manifest name. */
export function parseManifestName(name: string): ManifestEntry | undefined {
  const match = manifestPattern.exec(name);
  if (match === null) return undefined;
  const [, lsn = '', term = ''] = match;
  const numbers = [ascending(lsn), ascending(term)];
  if (!numbers.every((number) => number >= 0)) return undefined;
  return { name, lsn: asLsn(ascending(lsn)), term: asTerm(ascending(term)) };
}

/** Claims sort by descending number. Two copies of a cluster choose the same name, so only one can store its claim. */
export const claimName = (number: number): string => `${descending(number)}.json`;

/** Returns the claim's number, or undefined if `name` is not a claim's name. */
export function parseClaimName(name: string): number | undefined {
  const hex = /^([01][0-9a-f]{13})\.json$/.exec(name)?.[1];
  return hex === undefined ? undefined : ascending(hex);
}

export function chunkName(sha256: string, random: Random): string {
  return `${sha256}-${randomHex(random, 2)}`;
}

/** The hash in a chunk's name; undefined if `name` is not a chunk name. */
export function hashOfChunkName(name: string): string | undefined {
  return chunkPattern.exec(name)?.[1];
}

const noticePrefix = `${'0'.repeat(64)}-`;

/**
 * A notice asks every check to audit the page of a segment. It looks like an unreferenced chunk, so checks list it anyway, and
 * the collector deletes it after the grace period.
 */
export const noticeName = (id: number): string => noticePrefix + id.toString(16).padStart(16, '0');

/** Returns the segment's id, or undefined if `name` is not a notice's name. */
export const parseNoticeName = (name: string): number | undefined =>
  name.startsWith(noticePrefix) ? Number.parseInt(name.slice(noticePrefix.length), 16) : undefined;

/** The common name prefix of all objects that hold one segment. */
export const segmentPrefix = ({ id, sha256 }: Pick<SegmentRef, 'id' | 'sha256'>): string => `${id}-${sha256}-`;

export function segmentObjectName(segment: SegmentRef, snapshotLsn: Lsn, random: Random): string {
  return `${segmentPrefix(segment)}${snapshotLsn}-${randomHex(random, 2)}`;
}

/** Returns undefined if `name` is not a segment's name. */
export function parseSegmentObjectName(name: string): { id: number; sha256: string; snapshotLsn: number } | undefined {
  const [, id, sha256, snapshotLsn] = segmentPattern.exec(name) ?? [];
  return sha256 === undefined ? undefined : { id: Number(id), sha256, snapshotLsn: Number(snapshotLsn) };
}

/** The highest LSN among the names of manifests; 0 if there is none. */
export function newestLsn(manifests: Iterable<string>): number {
  let newest = 0;
  for (const name of manifests) newest = Math.max(newest, parseManifestName(name)?.lsn ?? 0);
  return newest;
}

/** Returns how many of `count` ascending texts sort before `text`. */
export function countBelow(text: string, count: number, textAt: (at: number) => string): number {
  return firstIndexWhere(count, (at) => textAt(at) >= text);
}

/** Each word has 32 random bits. */
export function randomHex(random: Random, words: number): string {
  return Array.from({ length: words }, () => random.nextUint32().toString(16).padStart(8, '0')).join('');
}

const descending = (number: number): string =>
  (Number.MAX_SAFE_INTEGER - number).toString(16).padStart(numberDigits, '0');
const ascending = (hex: string): number => whole(Number.MAX_SAFE_INTEGER - Number.parseInt(hex, 16));

/** The name of the document that a restore stores under the new cluster's id. */
export const restorePlanName = 'restore.json';
