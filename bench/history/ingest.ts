/** The fleet's lines, made once and pushed to all sides. */
import { crc32 } from '@node-rs/crc32';
import type { Piece } from '../corpus/made-up.js';
import { addTo, Fleet, stepMs, type Tally } from '../fleet/fleet.js';
import type { Scope } from '../fleet/questions.js';
import { pushBodyOf } from '../fleet/senders.js';
import { call, logboomOf } from '../fleet/systems.js';
import { topic } from '../ingest/servers.js';
import { progressOf, say, untilQuiet, type Node } from './sides.js';

export interface SentLines {
  readonly lines: number;
  /** The sum of the lines' checksums, because the pushes are stored in any order. */
  readonly checksum: number;
}

export interface Sent extends SentLines {
  readonly tally: Tally;
  readonly scope: Scope;
}

const connections = 32;
const appendsInFlight = 64;
const burstsPerFlush = 500;
/** The fleet's benchmark spreads two million lines over six hours. */
const msPerLine = (6 * 3_600_000) / 2_000_000;

interface Load {
  readonly lines: number;
  readonly linesPerRequest: number;
}

function fleetOf(pieces: readonly Piece[], load: Load): { fleet: Fleet; startMs: number; endMs: number } {
  const endMs = Math.floor(Date.now() / stepMs) * stepMs;
  const startMs = endMs - Math.ceil((load.lines * msPerLine) / stepMs) * stepMs;
  return { fleet: new Fleet({ ...load, seed: 1, startMs, endMs }, pieces), startMs, endMs };
}

export async function ingest(nodes: readonly Node[], pieces: readonly Piece[], load: Load): Promise<Sent> {
  const { lines, linesPerRequest } = load;
  const { fleet, startMs, endMs } = fleetOf(pieces, load);
  const urls = nodes.map(({ server }) => logboomOf(server).pushUrl);
  const [bursts, progress] = [fleet.bursts(), progressOf('lines', lines)];
  const tally: Tally = new Map();
  let checksum = 0;
  const sendSome = async (): Promise<void> => {
    for (const burst of bursts) {
      addTo(tally, burst.tally);
      for (const [, line] of burst.entries) checksum = (checksum + crc32(line)) >>> 0;
      const body = pushBodyOf(burst);
      await Promise.all(urls.map((url) => call(url, body)));
      progress(tally.get('lines') ?? 0);
    }
  };
  say(`pushing ${lines} of the fleet's lines, ${linesPerRequest} at a time`);
  await Promise.all(Array.from({ length: connections }, sendSome));
  say('waiting until the nodes are quiet');
  await untilQuiet(nodes);
  return { lines, checksum, tally, scope: { ...fleet.subjects, startMs, endMs, isFromAgents: false } };
}

/** This checkout stores concurrent pushes in one batch, and the release does not. Appends give both sides the same batches. */
export async function append(nodes: readonly Node[], pieces: readonly Piece[], load: Load): Promise<SentLines> {
  const limits = { batchRecordsMax: load.linesPerRequest, inFlightBatchesMax: appendsInFlight, gatherBytes: 1 };
  await Promise.all(nodes.map(({ client }) => client.streams.create(topic)));
  const appenders = await Promise.all(nodes.map(({ client }) => client.appender(topic, limits)));
  const flush = (): Promise<unknown> => Promise.all(appenders.map((appender) => appender.flush()));
  const progress = progressOf('lines', load.lines);
  let [lines, checksum, bursts] = [0, 0, 0];
  say(`appending ${load.lines} of the fleet's lines, ${load.linesPerRequest} at a time`);
  for (const { entries } of fleetOf(pieces, load).fleet.bursts()) {
    for (const [, line] of entries) {
      checksum = (checksum + crc32(line)) >>> 0;
      for (const appender of appenders) appender.enqueue(line);
    }
    lines += entries.length;
    bursts += 1;
    if (bursts % burstsPerFlush === 0) await flush();
    progress(lines);
  }
  await flush();
  await untilQuiet(nodes);
  return { lines, checksum };
}
