/** Pushes the fleet's lines to a node, and keeps what is needed to check its answers. */
import type { Piece } from '../corpus/made-up.js';
import { call, logboomOf } from '../driver/systems.js';
import { addTo, Fleet, stepMs, type Plan, type Tally } from '../fleet/fleet.js';
import type { Scope } from '../fleet/questions.js';
import { pushBodyOf } from '../fleet/senders.js';
import { cpuSecondsWhenQuiet } from '../support/usage.js';
import { say, type Node } from './nodes.js';

export interface Sent {
  readonly tally: Tally;
  readonly scope: Scope;
}

const connections = 32;
/** The fleet's benchmark spreads two million lines over six hours. */
const msPerLine = (6 * 3_600_000) / 2_000_000;
/** The timers of the release of sealed batches are shorter than this, so a node that is idle for so long has nothing left. */
const quietSeconds = 3;

export async function ingest(
  { server }: Node,
  pieces: readonly Piece[],
  load: Pick<Plan, 'lines' | 'linesPerRequest'>,
): Promise<Sent> {
  const endMs = Math.floor(Date.now() / stepMs) * stepMs;
  const startMs = endMs - Math.ceil((load.lines * msPerLine) / stepMs) * stepMs;
  const fleet = new Fleet({ ...load, seed: 1, startMs, endMs }, pieces);
  const [bursts, { pushUrl }] = [fleet.bursts(), logboomOf(server)];
  const tally: Tally = new Map();
  const sendSome = async (): Promise<void> => {
    for (const burst of bursts) {
      addTo(tally, burst.tally);
      await call(pushUrl, pushBodyOf(burst));
    }
  };
  say(`pushing ${load.lines} of the fleet's lines, ${load.linesPerRequest} at a time`);
  const progress = setInterval(() => say(`lines: ${tally.get('lines') ?? 0} of ${load.lines}`), 10_000);
  await Promise.all(Array.from({ length: connections }, sendSome)).finally(() => clearInterval(progress));
  say('waiting until the node is quiet');
  await cpuSecondsWhenQuiet(server.pid, quietSeconds);
  return { tally, scope: { ...fleet.subjects, startMs, endMs, isFromAgents: false } };
}
