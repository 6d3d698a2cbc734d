/** The check of the whole history, at the end of a run: each stream is linearizable by itself. */
import type { StreamsResult } from '../../src/core/streams/index.js';
import type { History, StreamOperation, StreamOutcome } from '../clients/history.js';
import type { AppliedCommands } from '../clients/observed-machine.js';
import type { Cluster } from '../nodes/cluster.js';
import { judgeHistories } from './judge-histories.js';

export function checkHistory(cluster: Cluster, history: History): void {
  const streams = cluster.plan.streams.map(({ name }, index) => ({
    name,
    operations: history.operations
      .filter((operation) => operation.stream === index && !operation.withoutEffect)
      .map((operation) => resolved(operation, cluster.applied))
      .filter((operation) => operation !== undefined)
      .filter(asOftenAs(cluster.applied.livesOf(name))),
  }));
  for (const { operations } of streams) cluster.count('operations checked for linearizability', operations.length);
  judgeHistories(cluster.verdict, streams);
}

/**
 * An open operation may have taken effect at any time after it began. What the replicas applied tells whether it did,
 * and with what answer; so that it need not be guessed, which takes exponential time. Undefined: it never did. Whether
 * the answers that clients did get agree with that is still for the check to find.
 */
function resolved(operation: StreamOperation, applied: AppliedCommands): StreamOperation | undefined {
  const { call, commandKeys, content } = operation;
  if (operation.outcome !== undefined) return operation;
  if (call.type === 'get') return undefined;
  // Of these nothing tells which had an effect: the check finds out.
  if (operation.isOpaque && call.type !== 'append') return operation;
  const results = [...commandKeys.map((key) => applied.resultOf(key)), applied.resultOfContent(content)];
  for (const result of results) {
    const outcome = outcomeOf(result);
    if (outcome !== undefined) return { ...operation, outcome };
  }
  return undefined;
}

/**
 * Of the creations and deletions whose outcome is open no more can have had an effect than there were lives of the stream, the last of which
 * goes on; the first ones can do what any later one can.
 */
function asOftenAs(lives: number): (operation: StreamOperation) => boolean {
  const left = { create: lives, delete: lives - 1 };
  return ({ call, outcome }) => {
    if (outcome !== undefined || (call.type !== 'create' && call.type !== 'delete')) return true;
    left[call.type] -= 1;
    return left[call.type] >= 0;
  };
}

function outcomeOf(result: StreamsResult | undefined): StreamOutcome | undefined {
  switch (result?.type) {
    case 'appended':
      return { type: 'appended', epoch: result.streamEpoch, firstSeq: result.firstSeq };
    case 'stream-created':
      return { type: 'created', epoch: result.stream.epoch };
    case 'stream-deleted':
      return { type: 'deleted' };
    default:
      return undefined;
  }
}
