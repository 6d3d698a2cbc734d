/** Gives a restore its access to survivors on a real file system. */
import { mkdir, mkdtemp, readFile, realpath, stat, symlink } from 'node:fs/promises';
import { tmpdir } from 'node:os';
import path from 'node:path';
import { LogboomError } from '../../lib/base/errors.js';
import { isDiskError, type DiskLock } from '../../lib/base/ports/disk.js';
import { nodeEnvironmentParts } from '../../lib/platform/node-environment.js';
import { packageVersion } from '../../lib/platform/package-files.js';
import { parseObjectStoreLocation } from '../../core/object-store/index.js';
import { withRepository } from './offline.js';
import { stillRuns, type SurvivorOptions } from './survivor-plan.js';

const { disk } = nodeEnvironmentParts;

export interface SurvivorRequest extends Omit<SurvivorOptions, 'lock' | 'dryRun' | 'softwareVersion'> {
  readonly dataDirectory: string;
  readonly repositoryUrl: string;
  readonly isDryRun: boolean;
  readonly signal: AbortSignal;
}

/** @throws LogboomError DATA_DIRECTORY_MISMATCH if the restore would write into a survivor */
export async function withSurvivorAccess<Result>(
  request: SurvivorRequest,
  use: (options: SurvivorOptions) => Promise<Result>,
): Promise<Result> {
  const directories = [...new Set(await Promise.all(request.directories.map(resolved)))];
  const trusted = request.trusted && (await resolved(request.trusted));
  const options = { ...request, directories, trusted, lock, softwareVersion: packageVersion() };
  const location = parseObjectStoreLocation('snapshots.repository', request.repositoryUrl, process.cwd());
  const written = request.isDryRun ? [tmpdir()] : location.kind === 'file' ? [location.directory] : [];
  for (const directory of directories) {
    if (!request.isDryRun) checkApart(directory, await resolved(request.dataDirectory));
    for (const other of written) checkOutside(directory, await resolved(other));
  }
  if (!request.isDryRun) return use(options);
  const folder = await mkdtemp(path.join(tmpdir(), 'logboom-restore-'));
  try {
    await mkdir(`${folder}/repository`);
    const opening = { signal: request.signal, writes: true, isForSurvivors: true };
    return await withRepository(`${folder}/repository`, opening, (repository) =>
      use({ ...options, dryRun: { scratch: `${folder}/scratch`, repository } }),
    );
  } finally {
    await disk.removeTree(folder);
  }
}

/** Follows the links in a path, whose end need not exist. */
async function resolved(given: string): Promise<string> {
  const absolute = path.resolve(given);
  return realpath(absolute).catch(async () =>
    path.join(await resolved(path.dirname(absolute)), path.basename(absolute)),
  );
}

function checkOutside(survivor: string, written: string): void {
  if (!`${written}/`.startsWith(`${survivor}/`)) return;
  const message = `the restore writes to ${written}, and must leave the survivor ${survivor} as it is: use a copy outside of it`;
  throw new LogboomError('DATA_DIRECTORY_MISMATCH', message, { facts: { survivor } });
}

function checkApart(survivor: string, dataDirectory: string): void {
  if (!`${survivor}/`.startsWith(`${dataDirectory}/`) && !dataDirectory.startsWith(`${survivor}/`)) return;
  throw new LogboomError(
    'DATA_DIRECTORY_MISMATCH',
    `the restore fills the data directory ${dataDirectory}, and must leave the survivor ${survivor} as it is. Move the ` +
      'survivor to a place outside the data directory and give --survivor that path, or choose another dataDir',
    { facts: { survivor } },
  );
}

/**
 * A directory's lock is a database, which writes files when it is opened. One elsewhere whose LOCK is a link takes the same
 * lock, and writes nothing to the survivor.
 */
async function lock(directory: string, scratch: string): Promise<DiskLock> {
  const none = { release: () => Promise.resolve() };
  const original = `${directory}/lock/LOCK`;
  if (!(await disk.exists(original))) return none;
  if (await isListedAsLocked(original)) throw stillRuns(directory);
  await disk.removeTree(scratch);
  await disk.makeDirectory(scratch);
  await symlink(original, `${scratch}/LOCK`);
  try {
    return await disk.lock(scratch);
  } catch (error) {
    if (isDiskError(error, 'EACCES')) return none;
    throw isDiskError(error, 'EBUSY') ? stillRuns(directory) : error;
  }
}

/** Linux lists the locks of this machine, which helps where a read-only mount keeps this process from trying one. */
async function isListedAsLocked(file: string): Promise<boolean> {
  const { dev, ino } = await stat(file, { bigint: true });
  const major = (dev >> 8n) & 0xfffn;
  const minor = (dev & 0xffn) | ((dev >> 12n) & 0xfff00n);
  const device = [major, minor].map((number) => number.toString(16).padStart(2, '0')).join(':');
  const locks = await readFile('/proc/locks', 'utf8').catch(() => '');
  return locks.includes(` ${device}:${ino} `);
}
