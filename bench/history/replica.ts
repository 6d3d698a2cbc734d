/** A second node joins, and installs a snapshot of the fleet's data. */
import { closeSync, cpSync, fsyncSync, openSync, readdirSync, rmSync } from 'node:fs';
import path from 'node:path';
import { setTimeout as delay } from 'node:timers/promises';
import { check, questionsOf } from '../fleet/questions.js';
import { logboomOf } from '../fleet/systems.js';
import { diskBytesOf } from '../fleet/usage.js';
import { apiPortOf } from '../ingest/servers.js';
import { usageOfTree } from '../support/proc.js';
import type { Sent } from './ingest.js';
import { expectEqual, metricIn, note, partition, say, startNode, stopNode, untilQuiet, type Node } from './sides.js';

export interface Sample {
  readonly seconds: number;
  readonly hasData: boolean;
  readonly unindexedRecords: number;
  readonly indexRounds: number;
}

const floor = 0.33;
const newNodeId = 2;
const sampleEveryMs = 100;
const waitMsMax = 30 * 60_000;
/** The indexer leaves up to an eighth of a block, which is fewer of the fleet's lines than this. */
const unindexedMax = 5000;

export async function measureReplicas(nodes: readonly Node[], sent: Sent): Promise<void> {
  say('taking snapshots, and trimming the logs');
  const lsns = await Promise.all(nodes.map(archiveAndTrim));
  await untilQuiet(nodes);
  const copySeconds = nodes.map(timeCopy);
  const totals: number[] = [];
  // The release goes first, since the goal is a ratio to its time.
  for (const [at, node] of [...nodes.entries()].reverse()) {
    const seconds = await addReplica(node, lsns[at]!, sent);
    const goal = totals[0] === undefined ? undefined : Math.min(floor, copySeconds[at]! / totals[0]);
    note(node, 'replica: until it searches at full speed, s', seconds, goal === undefined ? undefined : [floor, goal]);
    note(node, 'replica: copying the files, s', copySeconds[at]!);
    note(node, 'replica: the files, MB', diskBytesOf(node.server.dataDirectory) / 1e6);
    totals.push(seconds);
  }
}

/** Resolves with the LSN of the snapshot. */
export async function archiveAndTrim(node: Node): Promise<number> {
  const { archivedLsn } = await node.client.cluster.createSnapshot(partition);
  const { trimPoint, heldBecause } = await node.client.cluster.trim(partition);
  if (trimPoint < archivedLsn) throw new Error(`${node.side.name}: the log was not trimmed: ${heldBecause}`);
  return archivedLsn;
}

/** Copies the data directory without its write-ahead log, and syncs the copy as a replica must. */
function timeCopy({ server: { dataDirectory } }: Node): number {
  const copy = `${dataDirectory}.copy`;
  const startedMs = performance.now();
  cpSync(dataDirectory, copy, { recursive: true, filter: (name) => path.basename(name) !== 'wal' });
  for (const name of readdirSync(copy, { recursive: true, encoding: 'utf8' })) {
    const file = openSync(path.join(copy, name), 'r');
    fsyncSync(file);
    closeSync(file);
  }
  const seconds = (performance.now() - startedMs) / 1000;
  rmSync(copy, { recursive: true });
  return seconds;
}

/** Resolves with the seconds from the start of the process until it searches at full speed. */
async function addReplica(old: Node, lsn: number, sent: Sent): Promise<number> {
  say(`${old.side.name}: starting a second node`);
  const join = `--join=127.0.0.1:${apiPortOf(old.server) - 1}`;
  const startedMs = performance.now();
  const node = await startNode(old.side, old.repository, [`--node-id=${newNodeId}`, join]);
  try {
    const joinedSeconds = (performance.now() - startedMs) / 1000;
    // The second node of a cluster gets no replicas by itself.
    await old.client.cluster.setSetting('replication-factor', '2');
    const samples = await watch(old, node, lsn, startedMs);
    note(node, 'replica: until it has joined, s', joinedSeconds);
    note(node, 'replica: until it has all data, s', samples.find(({ hasData }) => hasData)!.seconds);
    note(node, 'replica: CPU s of the new node', usageOfTree(node.server.pid).cpuSeconds);
    const installs = metricIn(await node.server.metrics(), 'bootstrap_seconds_count');
    expectEqual(node, 'whether a snapshot was installed', installs > 0, true);
    await askAsLeader(node, sent);
    return fullSpeedSeconds(samples);
  } finally {
    await stopNode(node);
    // It has lost its quorum, and would disturb the other side.
    await stopNode(old);
  }
}

/**
 * Makes the new replica the leader when the data has come, because only a leader searches and indexes all. Ends two passes of the
 * indexer later: only then is its count of unindexed records sure to be current.
 */
async function watch(old: Node, { server, side }: Node, lsn: number, startedMs: number): Promise<Sample[]> {
  const applied = new RegExp(
    `^logboom_partition_lsn\\{(?=.*partition="${partition}")(?=.*kind="applied").*\\} (.*)$`,
    'm',
  );
  const samples: Sample[] = [];
  let roundsBefore: number | undefined;
  for (; performance.now() - startedMs < waitMsMax; await delay(sampleEveryMs)) {
    const text = await server.metrics();
    const sample = {
      seconds: (performance.now() - startedMs) / 1000,
      hasData: Number(applied.exec(text)?.[1] ?? 0) >= lsn,
      unindexedRecords: metricIn(text, 'index_unindexed_records'),
      indexRounds: metricIn(text, 'index_rounds_total'),
    };
    samples.push(sample);
    if (sample.hasData && roundsBefore === undefined) {
      await untilVoter(old);
      await old.client.cluster.transferLeadership(partition, { node: newNodeId });
      roundsBefore = metricIn(await server.metrics(), 'index_rounds_total');
    }
    if (isAtFullSpeed(sample) && sample.indexRounds >= (roundsBefore ?? Infinity) + 2) return samples;
  }
  throw new Error(`${side.name}: the new replica did not catch up: ${JSON.stringify(samples.at(-1))}`);
}

const isAtFullSpeed = ({ hasData, unindexedRecords }: Sample): boolean => hasData && unindexedRecords <= unindexedMax;

/** The time from which it stays at full speed. Until the indexer has looked, nothing seems unindexed. */
export function fullSpeedSeconds(samples: readonly Sample[]): number {
  return samples[samples.findLastIndex((sample) => !isAtFullSpeed(sample)) + 1]?.seconds ?? Number.NaN;
}

async function askAsLeader(node: Node, { scope, tally }: Sent): Promise<void> {
  const system = logboomOf(node.server);
  const names = ['count by application', 'a word in one pod', 'a trace id'];
  for (const question of questionsOf(scope).filter(({ name }) => names.includes(name))) {
    const expected = question.expected(tally);
    check(question, await system.ask(question, scope), expected, expected);
  }
  say(`${node.side.name}: the new replica's answers are right`);
}

export async function untilVoter({ client, side }: Node): Promise<void> {
  for (const untilMs = performance.now() + 60_000; performance.now() < untilMs; await delay(sampleEveryMs)) {
    const { replicas = [] } = (await client.cluster.partitions()).find(({ id }) => id === partition) ?? {};
    if (replicas.some(({ nodeId, learner }) => nodeId === newNodeId && !learner)) return;
  }
  throw new Error(`${side.name}: the new replica did not become a voter`);
}
