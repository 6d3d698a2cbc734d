/** `--stale` of the commands that list, search and run SQL: the flag, its report, and the hints that offer it. */
import { Option } from 'commander';
import type { LogboomClient, Staleness } from '../../client/index.js';
import { isLogboomError, type LogboomError } from '../../lib/base/errors.js';
import { quickRetry, toJsonLine, withClient, type CommonOptions } from './context.js';
import { describeFailure, hasOwnHint, setHint } from './failure.js';
import { formatCount, formatDuration } from './format.js';
import type { CommandIo } from './io.js';

export interface StaleCommandOptions extends CommonOptions {
  readonly stale?: boolean;
}

export const staleOption = (): Option =>
  new Option('--stale', 'answer from one node’s own replicas, even without a majority');

export const staleOffer = 'Give --stale for an answer from one node’s own replicas, which may lack the newest records.';

/**
 * Works like `withClient`, and reports the staleness of all answers at the end.
 *
 * @param action may call `report` to have the answers so far reported sooner
 */
export async function withQueryClient(
  io: CommandIo,
  options: StaleCommandOptions,
  action: (client: LogboomClient, report: () => void) => Promise<void>,
): Promise<void> {
  const byNode = new Map<number, Staleness>();
  const onStaleness = (next: Staleness): void => {
    byNode.set(next.nodeId, worstOf(byNode.get(next.nodeId) ?? next, next));
  };
  const report = (): void => {
    for (const staleness of byNode.values())
      io.stderr.write(options.output === 'json' ? toJsonLine({ staleness }) : stalenessText(staleness));
    byNode.clear();
  };
  const settings = {
    queryDefaults: { stale: options.stale, onStaleness },
    retry: { ...quickRetry(options), awaitsMajority: false },
  };
  try {
    await withClient(options, (client) => action(client, report), settings);
  } catch (error) {
    if (!isLogboomError(error) || hasOwnHint(error)) throw error;
    // Nodes that hang can use up the deadline before a sound one is asked.
    if (error.reason === 'DEADLINE_EXCEEDED' && !options.stale)
      setHint(error, `${describeFailure(error).hint} If most nodes are down, give --stale.`);
    const hint = staleHintOf(error, options);
    if (hint !== undefined) setHint(error, hint);
    throw error;
  } finally {
    report();
  }
}

export function staleHintOf({ reason }: LogboomError, { stale }: StaleCommandOptions): string | undefined {
  if (stale && reason === 'PARTITION_NOT_FOUND') return 'Ask another node with --address.';
  if (!['NOT_LEADER', 'LEADERSHIP_LOST', 'NODE_UNREACHABLE'].includes(reason)) return undefined;
  if (stale)
    return 'A node of release 0.4.0 or earlier ignores --stale here. Ask another, or use `logboom read --stale`.';
  return `${staleOffer} \`logboom status\` shows which nodes are down.`;
}

function worstOf(one: Staleness, other: Staleness): Staleness {
  const maxAgeMs = Math.max(one.maxAgeMs ?? Infinity, other.maxAgeMs ?? Infinity);
  return {
    nodeId: one.nodeId,
    maxAgeMs: Number.isFinite(maxAgeMs) ? maxAgeMs : undefined,
    missingPartitions: [...new Set([...one.missingPartitions, ...other.missingPartitions])].sort((a, b) => a - b),
    unappliedEntries: Math.max(one.unappliedEntries, other.unappliedEntries),
  };
}

function stalenessText({ nodeId, maxAgeMs, missingPartitions, unappliedEntries }: Staleness): string {
  const age = maxAgeMs === undefined ? 'whose age is unknown' : `which are at most ${ageText(maxAgeMs)} behind`;
  let text = `stale: from the replicas of node ${nodeId}, ${age}\n`;
  if (unappliedEntries > 0)
    text += `stale: the node has yet to apply the last ${formatCount(unappliedEntries)} of its log entries, which may need a majority\n`;
  if (missingPartitions.length > 0) {
    const partitions = `partition${missingPartitions.length > 1 ? 's' : ''} ${missingPartitions.join(', ')}`;
    text += `incomplete: node ${nodeId} has no usable replica of ${partitions}; ask other nodes with --address\n`;
  }
  return text;
}

/** An upper bound must be rounded up, to the smallest unit that is shown. */
function ageText(ageMs: number): string {
  const unitMs = ageMs > 86_400_000 ? 3_600_000 : ageMs > 3_600_000 ? 60_000 : 1000;
  return formatDuration(Math.ceil(ageMs / unitMs) * unitMs);
}
