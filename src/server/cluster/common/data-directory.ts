/**
 * The data directory of a node.
 *
 * ```
 * DIR/node.json       identity; written first, and final once the directory holds anything else
 * DIR/cluster.json    the cluster's initial members (formation-record.ts)
 * DIR/addresses.json  the peer addresses among which the node last ran (peers/installation.ts)
 * DIR/formation.json  the node's promise from before the cluster existed (formation/formation-promise.ts)
 * DIR/restored.json   the source of a node restored from a snapshot repository (restore/restore-node.ts)
 * DIR/marks.json      how far this disk and those of the peers have come (rollback/marks-file.ts)
 * DIR/lock            held by the process that uses the directory
 * DIR/holder.json     which process that is, and when its lock was created, which tells a copy; may be stale
 * DIR/wal/            write-ahead log
 * DIR/partitions/     state stores and sealed segments
 * DIR/search-index/   derived from those; may be deleted at any time (query/index)
 * DIR/cold-cache/     byte ranges of segments that only the repository has
 * ```
 *
 * Invariant: all data in the directory was written by the node that node.json identifies. The first start writes that
 * file with {@link replaceFile}, and syncs the parent directories, before any data is written. So a crash never leaves
 * data without node.json, and such a directory is refused.
 */
import { LogboomError } from '../../../lib/base/errors.js';
import { asNodeId, type NodeId } from '../../../lib/base/ids.js';
import { encodeJson, parseObject } from '../../../lib/base/json-file.js';
import { isDiskError, replaceFile, type Disk, type DiskLock } from '../../../lib/base/ports/disk.js';
import { nextIdentity } from '../../../lib/base/ports/random.js';
import { damaged, readChecksummedJson, writeChecksummedJson } from '../../../lib/platform/checksummed-json.js';
import type { Environment } from '../../../lib/base/ports/environment.js';

/**
 * Layout 1 is only read: a single node without cluster.json, whose cluster id is in node.json. Layout 2 is written, so
 * that a build without clustering refuses a cluster member's directory.
 */
const formatVersions = { alone: 1, member: 2 } as const;
const advice = 'Restore it, or replace the node';

export interface NodeIdentity {
  /** The cluster's id, as 14 hexadecimal digits. Only layout 1 stores it here; later layouts store it in cluster.json. */
  readonly clusterId: string | undefined;
  readonly nodeId: NodeId;
  /** An id of 14 hexadecimal digits, which is new for every fresh directory. */
  readonly incarnation: string;
  readonly partitionCount: number;
  readonly createdUnixMs: number;
}

export interface DataDirectory {
  readonly path: string;
  readonly identity: NodeIdentity;
  /** Whether this start made the directory. */
  readonly isNew: boolean;
  /** Whether the files were copied since the last start. A copy of the whole file system does not show. */
  readonly isCopy: boolean;
  release(): Promise<void>;
}

export interface DataDirectoryOptions {
  /** The path is absolute. */
  readonly path: string;
  readonly nodeId: NodeId;
  readonly partitionCount: number;
  /** The process that takes the lock, named in the error that other processes get. */
  readonly holder: { readonly pid: number; readonly hostname: string };
}

type Parts = Pick<Environment, 'disk' | 'random' | 'clock' | 'crc32'>;

/** The first file that a restore writes. If it exists without node.json, the restore is unfinished. */
export const restoredFile = 'restored.json';
/** A restore from survivors works in this folder until it has its plan. */
export const survivorsScratch = 'survivors.tmp';

/**
 * Locks the target directory of a restore. It must be absent, empty, or hold an interrupted restore.
 *
 * @throws LogboomError DATA_DIRECTORY_LOCKED, DATA_DIRECTORY_MISMATCH when there is anything else in it
 */
export async function lockForRestore(
  environment: Parts,
  { path, holder }: Pick<DataDirectoryOptions, 'path' | 'holder'>,
  hasSurvivors = false,
): Promise<DiskLock> {
  const { disk } = environment;
  // A restore that has begun with survivors must not go on without them.
  const namesBeforePlan = [`${restoredFile}.new`, ...(hasSurvivors ? [survivorsScratch] : [])];
  await makeRoot(disk, path);
  if (!(await disk.exists(`${path}/${restoredFile}`))) await checkUnused(disk, path, namesBeforePlan);
  const lock = await takeLock(disk, path);
  try {
    const names = await disk.list(path);
    const facts = { directory: path };
    if (names.includes('node.json')) {
      throw new LogboomError(
        'DATA_DIRECTORY_MISMATCH',
        `${path} already holds a node's data: restore into an empty directory (dataDir)`,
        { facts },
      );
    }
    if (!names.includes(restoredFile)) checkEmpty(names, path, namesBeforePlan);
    await writeHolder(environment, { path, holder }, lock);
    return lock;
  } catch (error) {
    await lock.release();
    throw error;
  }
}

/**
 * Locks the directory, creating it if it is absent, and checks that it belongs to this node.
 *
 * @throws LogboomError DATA_DIRECTORY_LOCKED, DATA_DIRECTORY_MISMATCH, or DATA_CORRUPT when node.json is corrupt
 */
export async function openDataDirectory(environment: Parts, options: DataDirectoryOptions): Promise<DataDirectory> {
  const { disk } = environment;
  const { path } = options;
  await makeRoot(disk, path);
  await checkUnused(disk, path);
  const lock = await takeLock(disk, path);
  try {
    const stored = await readIdentity(environment, path);
    if (!stored) checkEmpty(await disk.list(path), path);
    const identity = stored ? await ownIdentity(environment, stored, options) : await newIdentity(environment, options);
    await makeSubdirectories(disk, path);
    const isNew = stored === undefined;
    const before = (await readHolder(disk, path))?.lockCreatedUnixMs;
    const isCopy = !isNew && Boolean(before && lock.createdUnixMs) && before !== lock.createdUnixMs;
    await writeHolder(environment, options, lock);
    return { path, identity, isNew, isCopy, release: () => lock.release() };
  } catch (error) {
    await lock.release();
    throw error;
  }
}

async function makeRoot(disk: Disk, path: string): Promise<void> {
  if (await disk.exists(path)) return;
  await disk.makeDirectory(path);
  await disk.syncDirectory(path.slice(0, path.lastIndexOf('/')) || '/');
}

/**
 * Rejects a foreign directory before creating a lock file in it. One that has a lock file is checked under the lock.
 */
async function checkUnused(disk: Disk, path: string, more: readonly string[] = []): Promise<void> {
  const names = await disk.list(path);
  if (!names.includes('lock') && !names.includes('node.json')) checkEmpty(names, path, more);
}

async function makeSubdirectories(disk: Disk, path: string): Promise<void> {
  for (const name of ['wal', 'partitions']) {
    if (!(await disk.exists(`${path}/${name}`))) await disk.makeDirectory(`${path}/${name}`);
  }
  // Sync even if they exist: the process that created them may have crashed before it synced the directory.
  await disk.syncDirectory(path);
}

async function takeLock(disk: Disk, path: string): Promise<DiskLock> {
  try {
    return await disk.lock(`${path}/lock`);
  } catch (error) {
    if (!isDiskError(error, 'EBUSY')) throw error;
    const holder = await readHolder(disk, path);
    const who = holder ? `process ${holder.pid} on ${holder.hostname}` : 'another process';
    throw new LogboomError(
      'DATA_DIRECTORY_LOCKED',
      `the data directory ${path} is in use by ${who}: stop it, or choose another directory (dataDir)`,
      { facts: { directory: path, ...(holder ? { pid: holder.pid, hostname: holder.hostname } : {}) }, cause: error },
    );
  }
}

async function readHolder(
  disk: Disk,
  path: string,
): Promise<{ pid: number; hostname: string; lockCreatedUnixMs: unknown } | undefined> {
  try {
    const holder = parseObject(await disk.readFile(`${path}/holder.json`));
    const { pid, hostname, lockCreatedUnixMs } = holder;
    return typeof pid === 'number' && typeof hostname === 'string' ? { pid, hostname, lockCreatedUnixMs } : undefined;
  } catch {
    // A node can do without the file. The lock decides whether the directory is in use.
    return undefined;
  }
}

async function writeHolder(
  { disk, clock }: Parts,
  { path, holder }: Pick<DataDirectoryOptions, 'path' | 'holder'>,
  { createdUnixMs: lockCreatedUnixMs }: DiskLock,
): Promise<void> {
  try {
    await replaceFile(
      disk,
      `${path}/holder.json`,
      encodeJson({ ...holder, startedUnixMs: Math.floor(clock.wallMs()), lockCreatedUnixMs }),
    );
  } catch (error) {
    // A full disk must not keep a node from starting to serve reads.
    if (!isDiskError(error, 'ENOSPC')) throw error;
  }
}

const namesWithoutData = ['lock', 'node.json.new', 'holder.json', 'holder.json.new', 'lost+found'];

function checkEmpty(names: readonly string[], path: string, more: readonly string[] = []): void {
  const expected = new Set([...namesWithoutData, ...more]);
  const others = names.filter((name) => !expected.has(name));
  if (others.length === 0) return;
  if (others.includes(restoredFile) || others.includes(survivorsScratch)) {
    throw new LogboomError(
      'DATA_DIRECTORY_MISMATCH',
      `a restore into ${path} was not finished: run \`logboom snapshot restore\` again${others.includes(restoredFile) ? '' : ' with its --survivor'} to resume it, or empty the ` +
        'directory',
      { facts: { directory: path } },
    );
  }
  throw new LogboomError(
    'DATA_DIRECTORY_MISMATCH',
    `${path} has no node.json and is not empty (it holds ${others.slice(0, 3).join(', ')}): it is not a data ` +
      'directory, or node.json was lost. Choose an empty directory (dataDir), or restore node.json',
    { facts: { directory: path } },
  );
}

export async function readIdentity(environment: Parts, path: string): Promise<NodeIdentity | undefined> {
  const file = `${path}/node.json`;
  const fields = await readChecksummedJson(environment, file, { versionMax: formatVersions.member, advice });
  if (fields === undefined) return undefined;
  const { formatVersion, clusterId, nodeId, incarnation, partitionCount, createdUnixMs } = fields;
  if (
    typeof clusterId !== (formatVersion === formatVersions.member ? 'undefined' : 'string') ||
    typeof nodeId !== 'number' ||
    typeof incarnation !== 'string' ||
    typeof partitionCount !== 'number' ||
    typeof createdUnixMs !== 'number'
  ) {
    throw damaged(file, 'a field is missing', advice);
  }
  const common = { nodeId: asNodeId(nodeId), incarnation, partitionCount, createdUnixMs };
  return { clusterId: clusterId as string | undefined, ...common };
}

/** Returns the stored identity. It is updated to match the configuration only while the directory holds no data. */
async function ownIdentity(
  environment: Parts,
  stored: NodeIdentity,
  options: DataDirectoryOptions,
): Promise<NodeIdentity> {
  const { path, nodeId, partitionCount } = options;
  if (stored.nodeId === nodeId && stored.partitionCount === partitionCount) return stored;
  if (stored.clusterId !== undefined || !(await holdsNothing(environment.disk, path))) checkIdentity(stored, options);
  const identity = { ...stored, nodeId, partitionCount };
  await writeIdentity(environment, path, identity);
  return identity;
}

/** Whether the node has stored and promised nothing yet: at most, it has waited for a cluster. */
async function holdsNothing(disk: Disk, path: string): Promise<boolean> {
  const names = await disk.list(path);
  if (!names.every((name) => [...namesWithoutData, 'node.json', 'wal', 'partitions'].includes(name))) return false;
  // After an interrupted start, either directory may be missing.
  const made = ['wal', 'partitions'].filter((name) => names.includes(name));
  const inside = await Promise.all(made.map((name) => disk.list(`${path}/${name}`)));
  return inside.every((found) => found.length === 0);
}

function checkIdentity(identity: NodeIdentity, options: DataDirectoryOptions): void {
  const { path, nodeId, partitionCount } = options;
  if (identity.nodeId !== nodeId) {
    throw new LogboomError(
      'DATA_DIRECTORY_MISMATCH',
      `${path} belongs to node ${identity.nodeId}, and nodeId is ${nodeId}: set nodeId to ${identity.nodeId}, or choose ` +
        'another directory (dataDir). In a cluster, the node must also have the address that cluster.nodes gives that id',
      { facts: { directory: path, stored_node_id: identity.nodeId, node_id: nodeId } },
    );
  }
  if (identity.partitionCount !== partitionCount) {
    throw new LogboomError(
      'DATA_DIRECTORY_MISMATCH',
      `${path} was made with ${identity.partitionCount} partitions, and partitions is ${partitionCount}: the number is ` +
        `fixed. Set partitions to ${identity.partitionCount}, or choose another directory (dataDir)`,
      { facts: { directory: path, stored_partitions: identity.partitionCount, partitions: partitionCount } },
    );
  }
}

async function newIdentity(environment: Parts, options: DataDirectoryOptions): Promise<NodeIdentity> {
  const { random, clock } = environment;
  const { path, nodeId, partitionCount } = options;
  const identity: NodeIdentity = {
    clusterId: undefined,
    nodeId,
    incarnation: nextIdentity(random).toString(16).padStart(14, '0'),
    partitionCount,
    createdUnixMs: Math.floor(clock.wallMs()),
  };
  await writeIdentity(environment, path, identity);
  return identity;
}

/**
 * Writes node.json, always in layout 2; durable when it resolves. Layout 2 omits the cluster id, so if there is one, it
 * must already be durable in cluster.json.
 */
export async function writeIdentity(environment: Parts, path: string, identity: NodeIdentity): Promise<void> {
  const { clusterId: _, ...fields } = identity;
  await writeChecksummedJson(environment, `${path}/node.json`, { formatVersion: formatVersions.member, ...fields });
}
