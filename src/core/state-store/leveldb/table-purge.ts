/**
 * Removes deleted and replaced values from LevelDB's files.
 *
 * A manual compaction merges each level into the next, so a value meets the tombstone above it. It leaves out a table
 * of the last level that nothing above it overlaps, although that table holds every value that a snapshot could see
 * when it was written. So a key of each table is written again first, unchanged, which makes the compaction rewrite
 * that table.
 */
import type { Disk } from '../../../lib/base/ports/disk.js';
import type { Reservations } from '../../disk-space/disk-space.js';
import type { InclusiveKeyRange, OrderedStore, PurgeStep } from '../common/ordered-store.js';
import { fileNumber } from './table-sync.js';

export interface PurgedDatabase extends Pick<OrderedStore, 'flush' | 'compactRange'> {
  readonly disk: Disk;
  readonly space: Reservations;
  readonly path: string;
  /** Returns levelDB's property `leveldb.sstables`. */
  listTables(): string;
  /** Writes the current state of the keys into a table of their own. */
  writeAgain(keys: readonly Uint8Array[]): Promise<void>;
  /** Resolves when the scans now in progress have ended. Each scan pins old values, and the files that it began with. */
  scansEnded(): Promise<unknown>;
}

interface Table extends InclusiveKeyRange {
  readonly level: number;
  readonly number: number;
  readonly bytes: number;
}

/**
 * A step occupies LevelDB's one background thread, which all databases need for flushes, so it covers only about one
 * full table.
 */
const stepMax = { bytes: 64 << 20, tables: 64 };
const attemptsMax = 10;

/** See {@link OrderedStore.planPurge}. */
export async function planTablePurge(
  database: PurgedDatabase,
  ranges: readonly InclusiveKeyRange[],
): Promise<PurgeStep[]> {
  await database.scansEnded();
  // This also waits for a compaction that has begun while older snapshots were open.
  await database.flush();
  const groups = groupsOf(tablesOf(database), ranges);
  return [...groups.map((group) => () => rewrite(database, group)), () => dropObsolete(database)];
}

/** Groups the tables that overlap the ranges. A group has no other table between its own, because that would be rewritten too. */
function groupsOf(tables: readonly Table[], ranges: readonly InclusiveKeyRange[]): Table[][] {
  const groups: Table[][] = [];
  let group: Table[] = [];
  for (const table of tables.toSorted((a, b) => Buffer.compare(a.from, b.from))) {
    const isWanted = ranges.some((range) => overlap(table, range));
    if (!isWanted || group.length === stepMax.tables || bytesOf(group) + table.bytes > stepMax.bytes) group = [];
    if (isWanted && group.push(table) === 1) groups.push(group);
  }
  return groups;
}

async function rewrite(database: PurgedDatabase, group: readonly Table[]): Promise<void> {
  const bounds = group.flatMap(({ from, to }) => [from, to]).sort((a, b) => Buffer.compare(a, b));
  const range = { from: bounds[0] as Uint8Array, to: bounds.at(-1) as Uint8Array };
  const inspect = (): { bytes: number; lastLevel: number; old: Table[] } => {
    const tables = tablesOf(database).filter((table) => overlap(table, range));
    const old = tables.filter(({ number }) => group.some((table) => table.number === number));
    return { bytes: bytesOf(tables), lastLevel: tables.reduce((last, { level }) => Math.max(last, level), 1), old };
  };
  for (let attempt = 0; attempt < attemptsMax; attempt += 1) {
    const { bytes, lastLevel, old } = inspect();
    // A failed compaction would fail the store, so the reservation has a wide margin.
    await database.space.reserve('recovery', 2 * bytes, async () => {
      if (old.length > 0) await database.writeAgain(old.flatMap(({ from, to }) => [from, to]));
      await database.compactRange(range.from, range.to);
    });
    const after = inspect();
    // LevelDB may have moved a table below the level at which this compaction ended.
    if (after.old.length === 0 && after.lastLevel <= lastLevel) return;
  }
  throw new Error(`LevelDB has not rewritten the tables of ${database.path}`);
}

/** LevelDB deletes a replaced table after a compaction or a flush, unless a read is using it at that moment. */
async function dropObsolete(database: PurgedDatabase): Promise<void> {
  const { disk, path } = database;
  let before: Set<number> | undefined;
  for (let attempt = 0; attempt < attemptsMax; attempt += 1) {
    await database.scansEnded();
    await database.flush();
    const live = new Set(tablesOf(database).map(({ number }) => number));
    const listed = (await disk.list(path)).filter((name) => name.endsWith('.ldb')).map(fileNumber);
    const obsolete = listed.filter((number) => !live.has(number) && (before?.has(number) ?? true));
    if (obsolete.length === 0) return disk.syncDirectory(path);
    before = new Set(obsolete);
  }
  throw new Error(`LevelDB has not deleted the replaced tables of ${path}`);
}

const tableLine = /^ (\d+):(\d+)\['(.*)' @ \d+ : \d \.\. '(.*)' @ \d+ : \d\]$/;

function tablesOf(database: PurgedDatabase): Table[] {
  const tables: Table[] = [];
  let level = -1;
  for (const line of database.listTables().split('\n')) {
    if (line.startsWith('--- level')) level += 1;
    else if (line !== '') {
      const [, number, bytes, from, to] = tableLine.exec(line) ?? [];
      if (from === undefined || to === undefined) throw new Error(`LevelDB lists a table as ${line}`);
      tables.push({ level, number: Number(number), bytes: Number(bytes), from: keyOf(from), to: keyOf(to) });
    }
  }
  return tables;
}

/** LevelDB prints a byte that is not printable as `\xNN`. */
const keyOf = (printed: string): Uint8Array =>
  Buffer.from(
    printed.replaceAll(/\\x([0189a-f][0-9a-f]|7f)/g, (_, hex: string) => String.fromCharCode(Number.parseInt(hex, 16))),
    'latin1',
  );

const overlap = (a: InclusiveKeyRange, b: InclusiveKeyRange): boolean =>
  Buffer.compare(a.from, b.to) <= 0 && Buffer.compare(b.from, a.to) <= 0;

const bytesOf = (tables: readonly Table[]): number => tables.reduce((sum, { bytes }) => sum + bytes, 0);
