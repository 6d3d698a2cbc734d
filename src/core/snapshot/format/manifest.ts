/**
 * The manifest: immutable, human-readable JSON with one line per chunk and segment. `sha256` covers the compact JSON of the other
 * fields, in the order in which `encodeManifest` writes them, so a truncated, edited or corrupt manifest is rejected.
 */
import { createHash } from 'node:crypto';
import { atOnce, forEachInSteps, type Steps } from '../../../lib/async/steps.js';
import { assert } from '../../../lib/base/assert.js';
import { asLsn, asNodeId, asPartitionId, asReplicaId, asTerm, type ReplicaId } from '../../../lib/base/ids.js';
import type { ConfState } from '../../raft/types.js';
import { formatStateHash, type StateHash } from '../../state-store/index.js';
import { corrupt } from '../common/failures.js';
import { JsonFieldReader } from './fields.js';
import { hashOfChunkName, parseSegmentObjectName, segmentPattern } from './names.js';
import type {
  IndexChunk,
  Manifest,
  ManifestChunk,
  ManifestSegment,
  Paging,
  RecordsChunk,
  SegmentPage,
} from '../common/types.js';

/** A manifest has the oldest version that can hold it. A build that does not know the version collects no garbage. */
const versions = { withoutSegments: 1, withSegments: 2, withPages: 3 };
/** Each chunk takes about 300 bytes of a manifest. */
export const manifestBytesMax = 256 << 20;

const hex64 = /^[0-9a-f]{64}$/;
const hex16 = /^[0-9a-f]{16}$/;
const keyHex = /^(?:[0-9a-f]{2}){1,65535}$/;
const chunkNamePattern = /^[0-9a-f]{64}-[0-9a-f]{16}$/;
const clusterIdPattern = /^[A-Za-z0-9._-]{1,128}$/;
const anyText = /^[^\p{Cc}]{1,200}$/u;

export const encodeManifest = (manifest: Manifest): Uint8Array => atOnce(encodeManifestInSteps(manifest));

/**
 * Encodes in steps. A manifest of 100,000 segments takes half a second, and a leader that blocked for so long would
 * seem dead to its followers.
 */
export function* encodeManifestInSteps(manifest: Manifest): Steps<Uint8Array> {
  const { chunks, segments } = manifest;
  const lines = [
    ...Object.entries(headerOf(manifest)).map(
      ([name, value]) => `  ${JSON.stringify(name)}: ${JSON.stringify(value)},`,
    ),
    `  "sha256": ${JSON.stringify(yield* checksumOf(manifest))},`,
  ];
  const lists = [yield* listOf('chunks', chunks, plainChunk)];
  if (segments.length > 0) lists.push(yield* listOf('segments', segments, plainSegment));
  return new TextEncoder().encode(`{\n${[...lines, lists.join(',\n')].join('\n')}\n}\n`);
}

function* listOf<Item>(name: string, items: readonly Item[], plain: (item: Item) => object): Steps<string> {
  const lines: string[] = [];
  yield* forEachInSteps(items, (item) => lines.push(`    ${JSON.stringify(plain(item))}`));
  return `  "${name}": [\n${lines.join(',\n')}\n  ]`;
}

/** Caches checksums, because checking a manifest's confirmation needs its checksum again after parsing. */
const checksums = new WeakMap<Manifest, string>();
/** One update of the hash for each 300-byte chunk is slow, and one string for all may take too much memory. */
const hashedAtOnce = 2 ** 16;

/** Identifies the content of a manifest, wherever it came from. */
export const manifestChecksum = (manifest: Manifest): string => atOnce(checksumOf(manifest));

function* checksumOf(manifest: Manifest): Steps<string> {
  const known = checksums.get(manifest);
  if (known !== undefined) return known;
  const hash = createHash('sha256');
  let text = JSON.stringify(headerOf(manifest));
  const add = (item: object): void => {
    text += JSON.stringify(item);
    if (text.length < hashedAtOnce) return;
    hash.update(text);
    text = '';
  };
  yield* forEachInSteps(manifest.chunks, (chunk) => add(plainChunk(chunk)));
  yield* forEachInSteps(manifest.segments, (segment) => add(plainSegment(segment)));
  const checksum = hash.update(text).digest('hex');
  checksums.set(manifest, checksum);
  return checksum;
}

/** The fields as they are written, in their order. */
function headerOf(manifest: Manifest): Record<string, unknown> {
  const { voters, votersOutgoing, learners, learnersNext, autoLeave } = manifest.confState;
  const { paging } = manifest;
  return {
    formatVersion: versionOf(manifest),
    clusterId: manifest.clusterId,
    partition: manifest.partitionId,
    lsn: manifest.lsn,
    term: manifest.term,
    configuration: { voters, votersOutgoing, learners, learnersNext, autoLeave },
    stateHash: formatStateHash(manifest.stateHash),
    digest: manifest.digest,
    createdUnixMs: manifest.createdUnixMs,
    softwareVersion: manifest.softwareVersion,
    nodeId: manifest.nodeId,
    replicaId: manifest.replicaId,
    ...(manifest.repositoryId !== undefined && { repositoryId: manifest.repositoryId }),
    ...(paging !== undefined && { audited: paging.audited, settled: paging.isSettled }),
  };
}

function versionOf({ segments, paging }: Manifest): number {
  if (paging !== undefined) return versions.withPages;
  return segments.length === 0 ? versions.withoutSegments : versions.withSegments;
}

const plainSegment = ({ name, fileBytes, place }: ManifestSegment): object => ({ name, bytes: fileBytes, place });

function plainChunk(chunk: ManifestChunk): object {
  const { kind, name, bytes, storedBytes, entries } = chunk;
  return { kind, name, bytes, storedBytes, entries, ...plainRange(chunk) };
}

function plainRange(chunk: ManifestChunk): object {
  if (chunk.kind === 'records') return { firstLsn: chunk.firstLsn, lastLsn: chunk.lastLsn };
  if (chunk.kind === 'index') {
    const { stamp, tiered } = chunk.descriptors ?? {};
    return { firstKey: chunk.firstKeyHex, lastKey: chunk.lastKeyHex, stamp, tiered };
  }
  const { firstId, lastId, fileBytes, localBytes, missing } = chunk;
  return { firstId, lastId, fileBytes, localBytes, missing };
}

/**
 * @param object where it was read, for errors
 * @throws LogboomError SNAPSHOT_CORRUPT, SNAPSHOT_VERSION_UNSUPPORTED
 */
export const parseManifest = (object: string, bytes: Uint8Array): Manifest =>
  atOnce(parseManifestInSteps(object, bytes));

/** @throws as `parseManifest` does */
export function* parseManifestInSteps(object: string, bytes: Uint8Array): Steps<Manifest> {
  const fields = JsonFieldReader.parse(object, bytes);
  const version = fields.version('formatVersion', versions.withPages, versions.withoutSegments);
  const hasPages = version === versions.withPages;
  const manifest: Manifest = {
    clusterId: fields.text('clusterId', clusterIdPattern),
    partitionId: asPartitionId(fields.integer('partition', 0)),
    lsn: asLsn(fields.integer('lsn', 0)),
    term: asTerm(fields.integer('term', 0)),
    confState: parseConfiguration(fields.object('configuration')),
    stateHash: parseStateHash(fields.text('stateHash', hex16)),
    digest: fields.text('digest', hex64),
    createdUnixMs: fields.integer('createdUnixMs', 0),
    softwareVersion: fields.text('softwareVersion', anyText),
    nodeId: asNodeId(fields.integer('nodeId', 1)),
    replicaId: asReplicaId(fields.integer('replicaId', 1)),
    ...(version >= versions.withSegments &&
      fields.has('repositoryId') && { repositoryId: fields.text('repositoryId', /^[0-9a-f]{32}$/) }),
    ...(hasPages && { paging: parsePaging(fields) }),
    chunks: yield* fields.list('chunks', (chunk) => parseChunk(chunk, hasPages)),
    segments: version === versions.withSegments ? yield* fields.list('segments', parseSegment) : [],
  };
  const checksum = fields.text('sha256', hex64);
  fields.end();
  if (checksum !== (yield* checksumOf(manifest))) throw corrupt(object, 'is damaged: its checksum does not match');
  requireOrder(object, manifest);
  requireSegmentOrder(object, manifest);
  requirePageOrder(object, manifest);
  return manifest;
}

function parseConfiguration(fields: JsonFieldReader): ConfState {
  const replicas = (name: string): readonly ReplicaId[] => fields.ids(name).map(asReplicaId);
  const configuration = {
    voters: replicas('voters'),
    votersOutgoing: replicas('votersOutgoing'),
    learners: replicas('learners'),
    learnersNext: replicas('learnersNext'),
    autoLeave: fields.flag('autoLeave'),
  };
  fields.end();
  return configuration;
}

export function parseStateHash(hex: string): StateHash {
  return { high: Number.parseInt(hex.slice(0, 8), 16), low: Number.parseInt(hex.slice(8), 16) };
}

const parsePaging = (fields: JsonFieldReader): Paging => ({
  audited: fields.ids('audited'),
  isSettled: fields.flag('settled'),
});

function parseChunk(fields: JsonFieldReader, hasPages: boolean): ManifestChunk {
  const kind = fields.text('kind', hasPages ? /^(?:records|index|segments)$/ : /^(?:records|index)$/);
  const facts = {
    name: fields.text('name', chunkNamePattern),
    bytes: fields.integer('bytes', 1),
    storedBytes: fields.integer('storedBytes', 1),
    entries: fields.integer('entries', 1),
  };
  if (kind === 'records') {
    const firstLsn = asLsn(fields.integer('firstLsn', 1));
    return { kind, ...facts, firstLsn, lastLsn: asLsn(fields.integer('lastLsn', firstLsn)) };
  }
  if (kind === 'segments') {
    return {
      kind,
      ...facts,
      firstId: fields.integer('firstId', 1),
      lastId: fields.integer('lastId', 1),
      fileBytes: fields.integer('fileBytes', 1),
      localBytes: fields.integer('localBytes', 0),
      missing: fields.ids('missing'),
    };
  }
  const keys = { firstKeyHex: fields.text('firstKey', keyHex), lastKeyHex: fields.text('lastKey', keyHex) };
  if (!hasPages || !fields.has('stamp')) return { kind: 'index', ...facts, ...keys };
  const descriptors = { stamp: fields.text('stamp', /^[0-9a-f]{32}$/), tiered: fields.ids('tiered') };
  return { kind: 'index', ...facts, ...keys, descriptors };
}

function parseSegment(fields: JsonFieldReader): ManifestSegment {
  const name = fields.text('name', segmentPattern);
  const parsed = parseSegmentObjectName(name);
  assert(parsed !== undefined, () => `${name} is no segment's name`);
  const segment = { id: parsed.id, sha256: parsed.sha256, fileBytes: fields.integer('bytes', 1), name };
  if (!fields.has('place')) return segment;
  // A spread would give each entry a hidden class of its own, and replicas keep these in memory.
  return Object.assign(segment, { place: fields.text('place', /^(?:remote|missing)$/) as 'remote' | 'missing' });
}

function requireSegmentOrder(object: string, { lsn, segments }: Manifest): void {
  let lastId = 0;
  for (const { id } of segments) {
    if (id <= lastId || id > lsn) throw corrupt(object, `is inconsistent: segment ${id} is out of place`);
    lastId = id;
  }
}

function requirePageOrder(object: string, { chunks }: Manifest): void {
  let last = '';
  for (const { firstId, lastId } of pagesOf(chunks)) {
    if (`${firstId}` <= last || `${lastId}` < `${firstId}`)
      throw corrupt(object, `is inconsistent: its pages overlap at segment ${firstId}`);
    last = `${lastId}`;
  }
}

/** Hex strings sort in the same order as the bytes that they encode. */
function requireOrder(object: string, { lsn, chunks }: Manifest): void {
  const index = indexChunksOf(chunks);
  const records = recordsChunksOf(chunks);
  let lastKeyHex = '';
  for (const chunk of index) {
    if (chunk.firstKeyHex <= lastKeyHex || chunk.lastKeyHex < chunk.firstKeyHex) {
      throw corrupt(object, `is inconsistent: its index chunks overlap at key ${chunk.firstKeyHex}`);
    }
    lastKeyHex = chunk.lastKeyHex;
  }
  let lastLsn = asLsn(0);
  for (const chunk of records) {
    if (chunk.firstLsn <= lastLsn) {
      throw corrupt(object, `is inconsistent: its records chunks overlap at LSN ${chunk.firstLsn}`);
    }
    lastLsn = chunk.lastLsn;
  }
  if (lastLsn > lsn)
    throw corrupt(object, `is inconsistent: it has records of LSN ${lastLsn}, beyond its own LSN ${lsn}`);
  if (chunks.findLastIndex(({ kind }) => kind === 'index') !== index.length - 1) {
    throw corrupt(object, 'is inconsistent: an index chunk comes after a records chunk');
  }
  if (new Set(chunks.map(({ name }) => name)).size !== chunks.length) {
    throw corrupt(object, 'is inconsistent: it names a chunk twice');
  }
}

export function indexChunksOf(chunks: readonly ManifestChunk[]): IndexChunk[] {
  return chunks.filter((chunk) => chunk.kind === 'index');
}

export function recordsChunksOf(chunks: readonly ManifestChunk[]): RecordsChunk[] {
  return chunks.filter((chunk) => chunk.kind === 'records');
}

export function descriptorChunksOf(chunks: readonly ManifestChunk[]): IndexChunk[] {
  return indexChunksOf(chunks).filter(({ descriptors }) => descriptors !== undefined);
}

export function pagesOf(chunks: readonly ManifestChunk[]): SegmentPage[] {
  return chunks.filter((chunk) => chunk.kind === 'segments');
}

export const fileBytesOf = (segments: readonly { readonly fileBytes: number }[]): number =>
  segments.reduce((sum, { fileBytes }) => sum + fileBytes, 0);

/** Whether a replica must have the segment before it installs the snapshot. */
export const isLocal = ({ place }: ManifestSegment): boolean => place === undefined;

/** Returns the uncompressed size of a snapshot's index and records, plus the size of its segment files. */
export const snapshotBytes = ({ chunks, segments }: Manifest): number =>
  chunks.reduce(
    (sum, chunk) => sum + (chunk.kind === 'segments' ? chunk.fileBytes : chunk.bytes),
    fileBytesOf(segments),
  );

/** Like `snapshotBytes`, but without the segments that stay in the repository. */
export const localSnapshotBytes = ({ chunks, segments }: Manifest): number =>
  chunks.reduce(
    (sum, chunk) => sum + (chunk.kind === 'segments' ? chunk.localBytes : chunk.bytes),
    fileBytesOf(segments.filter(isLocal)),
  );

/** Whether any segment is `remote` or `missing`. */
export const hasRemoteSegments = (manifest: Manifest): boolean =>
  localSnapshotBytes(manifest) < snapshotBytes(manifest);

export function contentHashOf(chunk: ManifestChunk): string {
  const hash = hashOfChunkName(chunk.name);
  assert(hash !== undefined, () => `${chunk.name} is no chunk's name`);
  return hash;
}
