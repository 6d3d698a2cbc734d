/** One node with the fleet's lines, before and after they have left its disk. */
import { mkdtempSync } from 'node:fs';
import { setTimeout as delay } from 'node:timers/promises';
import { check, linesMax } from '../driver/answers.js';
import { logboomOf } from '../driver/systems.js';
import { stepMs, user } from '../fleet/fleet.js';
import { questionsOf, total, type Question, type Scope } from '../fleet/questions.js';
import { topic } from '../support/nodes.js';
import type { Figures } from '../support/statistics.js';
import type { Bucket } from './bucket.js';
import type { Sent } from './ingest.js';
import { archiveAndTrim, partition, say, startNode, stopNode, untilVoter, type Node } from './nodes.js';

export function tierQuestionsOf(scope: Scope): Question[] {
  const ofFleet = ['a trace id', 'a word in one pod', 'histogram by level', 'newest 100 of one pod'];
  const lookUp = (name: string, filter: string, tally: string): Question => ({
    name,
    logql: `{container="main"} ${filter}`,
    logsql: '',
    kind: 'lines',
    expected: total(tally, linesMax),
  });
  return [
    ...questionsOf(scope).filter(({ name }) => ofFleet.includes(name)),
    lookUp('a word that is nowhere', '|= "OOMKilled"', 'nowhere'),
    lookUp('JSON: a trace id', `| json | trace_id="${scope.traceId}"`, 'trace'),
    lookUp('JSON: one user', `| json | user="${user}"`, 'user'),
  ];
}

/** A node that is started again has an empty cache. */
export async function restarted(node: Node): Promise<Node> {
  const { dataDirectory } = node.server;
  await node.client.close();
  await node.server.stop();
  return startNode(dataDirectory, node.flags);
}

/** Resolves with the bytes of the files that only the repository has then. */
export async function leaveDisk(node: Node): Promise<number> {
  say('leaving all sealed files to the repository');
  await node.client.topics.update(topic, { localBytes: 1 });
  await node.client.cluster.createSnapshot(partition);
  for (let isAsked = false; ; await delay(500), isAsked = true) {
    const metrics = await node.server.metrics();
    if (isAsked && metrics.sum('logboom_sealing_local_bytes') === 0) return metrics.sum('logboom_sealing_remote_bytes');
  }
}

/** Records a second, of the oldest so many. */
export async function readRate(node: Node, records: number): Promise<number> {
  const startedMs = performance.now();
  let read = 0;
  for await (const page of node.client.readPages(topic, { limit: records })) read += [...page].length;
  if (read !== records) throw new Error(`${read} records were read, not ${records}`);
  return (1000 * records) / (performance.now() - startedMs);
}

export async function measureQuestion(
  node: Node,
  question: Question,
  { bucket, sent, storedBytes }: { readonly bucket: Bucket; readonly sent: Sent; readonly storedBytes: number },
): Promise<Figures> {
  const { name } = question;
  say(`asking: ${name}`);
  const [before, startedMs] = [await bucket.traffic(), performance.now()];
  const answer = await logboomOf(node.server).ask(question, { ...sent.scope, stepMs });
  const [seconds, after] = [(performance.now() - startedMs) / 1000, await bucket.traffic()];
  check(question, answer, question.expected(sent.tally));
  return {
    [`${name}: fetched, % of the stored bytes`]: (100 * (after.bytes - before.bytes)) / storedBytes,
    [`${name}: requests`]: after.requests - before.requests,
    [`${name}: s`]: seconds,
  };
}

/** From the start of its process until it votes. The old node has lost its quorum afterwards. */
export async function newNodeSeconds(old: Node): Promise<number> {
  await archiveAndTrim(old);
  const directory = mkdtempSync(`${old.server.dataDirectory}-second-`);
  const flags = ['--node-id=2', `--join=127.0.0.1:${old.server.port + 2}`];
  const startedMs = performance.now();
  const node = await startNode(directory, [...old.flags, ...flags]);
  try {
    // The second node of a cluster gets no replicas by itself.
    await old.client.cluster.setSetting('replication-factor', '2');
    await untilVoter(old, 2);
    const seconds = (performance.now() - startedMs) / 1000;
    const installs = (await node.server.metrics()).sum('logboom_bootstrap_seconds_count');
    if (installs === 0) throw new Error('the new node installed no snapshot');
    return seconds;
  } finally {
    await stopNode(node);
  }
}
