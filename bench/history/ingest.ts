/** The fleet's lines, made once and pushed to all sides. */
import { crc32 } from '@node-rs/crc32';
import type { Piece } from '../corpus/made-up.js';
import { addTo, Fleet, stepMs, type Tally } from '../fleet/fleet.js';
import type { Scope } from '../fleet/questions.js';
import { pushBodyOf } from '../fleet/senders.js';
import { call, logboomOf } from '../fleet/systems.js';
import { progressOf, say, untilQuiet, type Node } from './sides.js';

export interface Sent {
  readonly lines: number;
  /** The sum of the lines' checksums, because the pushes are stored in any order. */
  readonly checksum: number;
  readonly tally: Tally;
  readonly scope: Scope;
}

const connections = 32;
/** The fleet's benchmark spreads two million lines over six hours. */
const msPerLine = (6 * 3_600_000) / 2_000_000;

export async function ingest(
  nodes: readonly Node[],
  pieces: readonly Piece[],
  { lines, linesPerRequest }: { readonly lines: number; readonly linesPerRequest: number },
): Promise<Sent> {
  const endMs = Math.floor(Date.now() / stepMs) * stepMs;
  const startMs = endMs - Math.ceil((lines * msPerLine) / stepMs) * stepMs;
  const fleet = new Fleet({ lines, linesPerRequest, seed: 1, startMs, endMs }, pieces);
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
