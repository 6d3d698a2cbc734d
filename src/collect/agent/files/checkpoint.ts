/**
 * The checkpoint of a file source. Its entries:
 *
 *     v      one byte, the version of this layout
 *     g<id>  a generation that is live or partly read: [`Row`] in MessagePack
 *     g<n>+  the other generations with ids from 64 n on, likewise: a log may have more files than a batch can change entries
 *     t      the trail of the live generation: [id, hashes, restBytes, isWholeFile] in MessagePack
 *     p      the state of the line processor
 */
import { Packr } from 'msgpackr';
import { lastingCopy } from '../../sending/lasting-copy.js';
import type { Trail } from '../../tailer/tracking/edits.js';
import type { Fingerprint } from '../../tailer/common/fingerprint.js';
import type { GenerationRecord } from '../../tailer/tracking/generation.js';
import type { TrackedFiles } from '../../tailer/tracking/tracker.js';
import type { SourceCheckpoint } from '../common/source.js';

type Mark = [offset: number, head: string, tail: string, sum?: number | null];

/**
 * Null stands for the default: the source's path for `path`, the position for `seen`, and otherwise undefined. Release
 * 0.2.0 neither writes nor reads the optional fields.
 */
type Row = [
  id: number,
  state: number,
  flags: number,
  path: string | null,
  inode: string,
  born: string,
  lines: number,
  position: Mark,
  finishedStamp: string | null,
  copyOf: number | null,
  owner: [source: string, id: number] | null,
  seen: Mark | null,
  modified: string | null,
  repeatsUntil?: number | null,
  refusal?: string | null,
];

const version = Buffer.from([1]);
const states = ['live', 'rotated', 'missing'] as const;
const flags = ['isQuiet', 'lacksLineFeed', 'isHistory', 'mayHaveHole', 'isPadded'] as const;
const groupSize = 64;
const packr = new Packr({ useRecords: false });

const pack = (value: unknown): Buffer => lastingCopy(packr.pack(value));

export function processorStateOf(checkpoint: SourceCheckpoint): Buffer | undefined {
  return checkpoint.get('p');
}

/** @throws when the checkpoint is of a later version */
export function filesOf(checkpoint: SourceCheckpoint, source: string): TrackedFiles {
  const found = checkpoint.get('v');
  if (found && !found.equals(version))
    throw new Error(`the position in ${source} was stored by a newer version of the agent; run that version`);
  const generations = rowsOf(checkpoint)
    .map((row) => recordOf(row, source))
    .sort((a, b) => a.id - b.id);
  const trail = checkpoint.get('t');
  if (trail) {
    const [id, hashes, restBytes, isWholeFile] = packr.unpack(trail) as [number, Buffer, number, boolean];
    const record = generations.find((other) => other.id === id);
    if (record) record.trail = { hashes: hashes.toString('base64'), restBytes, isWholeFile };
  }
  return { sources: found ? [source] : [], generations };
}

/** The offsets of the generations that are not live, by id. */
export function rotatedOffsetsOf(checkpoint: SourceCheckpoint): Map<number, number> {
  const rotated = rowsOf(checkpoint).filter(([, state]) => states[state] !== 'live');
  return new Map(rotated.map((row) => [row[0], row[7][0]]));
}

function rowsOf(checkpoint: SourceCheckpoint): Row[] {
  return [...checkpoint].flatMap(([key, value]) => (key.startsWith('g') ? (packr.unpack(value) as Row[]) : []));
}

function keyOf({ id, state, position, finishedStamp }: GenerationRecord): string {
  const isBeingRead = state === 'live' || (state === 'rotated' && position.offset > 0 && finishedStamp === undefined);
  return isBeingRead ? `g${id}` : `g${Math.floor(id / groupSize)}+`;
}

/** Encodes successive checkpoints, which share their unchanged entries. */
export class FileCheckpointEncoder {
  checkpoint: SourceCheckpoint;
  /** The input from which each entry was encoded, to detect changes. */
  #origins = new Map<string, string | Trail>();
  /** The time of the live file when it was last read to its end. */
  #modified: string | undefined;

  constructor(saved: SourceCheckpoint) {
    this.checkpoint = saved;
  }

  write(records: readonly GenerationRecord[], processorState: Buffer | undefined): void {
    const next = new Map<string, Buffer>([['v', version]]);
    const origins = new Map<string, string | Trail>();
    const put = (key: string, origin: string | Trail, value: () => unknown): void => {
      const former = this.checkpoint.get(key);
      const entry = former && this.#origins.get(key) === origin ? former : pack(value());
      next.set(key, former?.equals(entry) ? former : entry);
      origins.set(key, origin);
    };
    const groups = new Map<string, Row[]>();
    for (const record of records) {
      const key = keyOf(record);
      const row = rowOf(record);
      if (groups.get(key)?.push(row) === undefined) groups.set(key, [row]);
      const { id, trail, modified } = record;
      // The next run would mistake an unknown modification time for a rewrite of the file.
      if (record.state === 'live' && record.seen.offset === record.position.offset && modified !== this.#modified) {
        this.#origins.delete(key);
        this.#modified = modified;
      }
      if (trail && record.state === 'live')
        put('t', trail, () => [id, Buffer.from(trail.hashes, 'base64'), trail.restBytes, trail.isWholeFile]);
    }
    // A file that grows without completing a line changes only `seen` and `modified`, which are not worth a request.
    for (const [key, rows] of groups) put(key, rows.map((row) => row.slice(0, -4).join('\0')).join('\0'), () => rows);
    if (processorState) next.set('p', processorState);
    this.checkpoint = next;
    this.#origins = origins;
  }
}

function rowOf(record: GenerationRecord): Row {
  const { position, seen, owner } = record;
  const markOf = ({ offset, head, tail, sum }: Fingerprint): Mark => [offset, head, tail, sum ?? null];
  return [
    record.id,
    states.indexOf(record.state),
    flags.reduce((bits, flag, bit) => (record[flag] ? bits | (1 << bit) : bits), 0),
    record.path === record.source ? null : record.path,
    record.inode,
    record.born,
    record.lines,
    markOf(position),
    record.finishedStamp ?? null,
    record.copyOf ?? null,
    owner ? [owner.source, owner.id] : null,
    seen.offset === position.offset ? null : markOf(seen),
    record.modified ?? null,
    record.repeatsUntil ?? null,
    record.refusal ?? null,
  ];
}

function recordOf(row: Row, source: string): GenerationRecord {
  const [id, state, bits, path, inode, born, lines, mark, finishedStamp, copyOf, owner, seen, modified, ...optional] =
    row;
  const [repeatsUntil, refusal] = optional;
  const fingerprintOf = ([offset, head, tail, sum]: Mark): Fingerprint => ({
    offset,
    head,
    tail,
    sum: sum ?? undefined,
  });
  const position = fingerprintOf(mark);
  return {
    id,
    source,
    path: path ?? source,
    inode,
    born,
    state: states[state] ?? 'missing',
    lines,
    position,
    seen: seen ? fingerprintOf(seen) : position,
    finishedStamp: finishedStamp ?? undefined,
    copyOf: copyOf ?? undefined,
    repeatsUntil: repeatsUntil ?? undefined,
    refusal: refusal ?? undefined,
    owner: owner ? { source: owner[0], id: owner[1] } : undefined,
    ...(modified !== null && { modified }),
    ...Object.fromEntries(flags.map((flag, bit) => [flag, (bits & (1 << bit)) !== 0])),
  };
}
