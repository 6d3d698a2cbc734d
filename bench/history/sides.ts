/** The builds that are compared, and their nodes. */
import { mkdtempSync, rmSync } from 'node:fs';
import path from 'node:path';
import type { LogboomClient } from '../../src/client/index.js';
import { today } from '../../test/released/support/build.js';
import type { Bounds, Figure } from '../fleet/report.js';
import { cpuSecondsWhenQuiet } from '../fleet/usage.js';
import { startNodeProcess, type NodeProcess } from '../support/node-process.js';

export interface Side {
  readonly name: string;
  readonly root: string;
  /** It is this checkout, and not the release. */
  readonly seals: boolean;
  readonly flags: readonly string[];
  readonly nodeFlags: readonly string[];
  readonly figures: Figure[];
}

export interface Node {
  readonly side: Side;
  readonly server: NodeProcess;
  /** This checkout's on both sides, so that only the servers differ. */
  readonly client: LogboomClient;
  readonly repository: string;
}

/** The only one that holds streams. */
export const partition = 1;

/** The timers of the release of sealed batches are shorter than this, so a node that is idle for so long has nothing left. */
const quietSeconds = 3;
/** A node that is being profiled is never quite idle. */
const profiledShare = 0.2;

const isProfiled = ({ nodeFlags }: Side): boolean => nodeFlags.includes('--cpu-prof');

const commonFlags = [
  '--partitions=1',
  '--snapshots-automatic=false',
  '--trim-mode=archived',
  '--trim-delay-ms=0',
  '--state-store-flush-age-ms=1s',
  '--retention-check-interval-ms=500ms',
];

export function say(text: string): void {
  console.log(`${(performance.now() / 1000).toFixed(0).padStart(5)} s  ${text}`);
}

/** The returned function tells the progress, at most every ten seconds. */
export function progressOf(what: string, total: number): (done: number) => void {
  let saidMs = performance.now();
  return (done) => {
    if (performance.now() - saidMs < 10_000) return;
    saidMs = performance.now();
    say(`${what}: ${done} of ${total}`);
  };
}

export function note({ side }: Node, name: string, value: number, bounds?: Bounds): void {
  side.figures.push({ name, value, bounds });
  say(`${side.name}: ${name}: ${Number(value.toPrecision(3))}`);
}

export function expectEqual<Value>({ side }: Node, what: string, got: Value, wanted: Value): void {
  if (got !== wanted) throw new Error(`${side.name}: ${what} is ${String(got)}, not ${String(wanted)}`);
}

/** @param dataDirectory by default a new one, beside a repository that is a directory */
export async function startNode(
  side: Side,
  repository: string,
  flags: readonly string[] = [],
  dataDirectory?: string,
): Promise<Node> {
  const { LogboomClient } = await today.library();
  const server = await startNodeProcess({
    root: side.root,
    parentDirectory: path.dirname(repository),
    ...(dataDirectory === undefined ? {} : { dataDirectory }),
    flags: [...commonFlags, `--snapshots-repository=${repository}`, ...flags, ...side.flags],
    nodeFlags: side.nodeFlags,
  });
  return { side, server, repository, client: new LogboomClient({ address: server.address, deadlineMs: 60_000 }) };
}

export async function stopNode({ side, client, server }: Node): Promise<void> {
  await client.close().catch(() => {});
  // A profile is written only when its process ends by itself.
  await server.kill(isProfiled(side) ? 'SIGTERM' : 'SIGKILL');
}

/** Runs `work` with a new node of each side, and deletes them afterwards. */
export async function withNodes(
  sides: readonly Side[],
  parentDirectory: string,
  work: (nodes: readonly Node[]) => Promise<void>,
): Promise<void> {
  const directory = mkdtempSync(path.join(parentDirectory, 'nodes-'));
  const nodes: Node[] = [];
  try {
    for (const side of sides) nodes.push(await startNode(side, path.join(directory, `repository-${side.name}`)));
    await work(nodes);
  } finally {
    await Promise.all(nodes.map(stopNode));
    rmSync(directory, { recursive: true, force: true, maxRetries: 10 });
  }
}

/** Resolves when sealing, release, indexing and compaction are done on all of them. */
export async function untilQuiet(nodes: readonly Node[]): Promise<void> {
  const wait = async ({ side, server }: Node): Promise<void> => {
    const cpuSeconds = await cpuSecondsWhenQuiet(
      server.pid,
      quietSeconds,
      isProfiled(side) ? profiledShare : undefined,
    );
    say(`${side.name}: quiet, after ${cpuSeconds.toFixed(0)} CPU s in all`);
  };
  await Promise.all(nodes.map(wait));
}

/** The sum over all series of a metric, in the text of a node's metrics. */
export function metricIn(text: string, name: string): number {
  const series = text.matchAll(new RegExp(`^logboom_${name}(?:\\{.*\\})? (.*)$`, 'gm'));
  return [...series].reduce((sum, [, value]) => sum + Number(value), 0);
}

/** The oldest batches go first. Nothing has a retention here, so all that are deleted were sealed. */
export async function releasedBatches({ server }: Node): Promise<number> {
  return metricIn(await server.metrics(), 'retention_deleted_batches_total');
}
