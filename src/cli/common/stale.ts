/** `--stale` of the commands that list, search and run SQL: the flag, its report, and the hints that offer it. */
import { Option, type Command } from 'commander';
import type { LogboomClient, Staleness } from '../../client/index.js';
import { isLogboomError, type LogboomError } from '../../lib/base/errors.js';
import { withAction, type Action } from './action.js';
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
 * Works like `withClient`, and reports the staleness of the answers.
 *
 * @param action may call `resetStaleness` to have the next answer's staleness printed in any case
 */
export async function withQueryClient(
  io: CommandIo,
  options: StaleCommandOptions,
  action: (client: LogboomClient, resetStaleness: () => void) => Promise<void>,
): Promise<void> {
  const report = new StalenessReport((staleness) => printStaleness(io, options, staleness));
  const onStaleness = (staleness: Staleness): void => report.add(staleness);
  const settings = {
    queryDefaults: { stale: options.stale, onStaleness },
    retry: { ...quickRetry(options), awaitsMajority: false },
  };
  try {
    await withClient(options, (client) => action(client, () => report.reset()), settings);
  } catch (error) {
    if (!isLogboomError(error) || hasOwnHint(error)) throw error;
    // Nodes that hang can use up the deadline before a sound one is asked.
    if (error.reason === 'DEADLINE_EXCEEDED' && !options.stale)
      setHint(error, `${describeFailure(error).hint} If most nodes are down, give --stale.`);
    const hint = staleHintOf(error, options);
    if (hint !== undefined) setHint(error, hint);
    throw error;
  }
}

export const isLeaderless = (reason: string): boolean =>
  ['NOT_LEADER', 'LEADERSHIP_LOST', 'NODE_UNREACHABLE'].includes(reason);

export function staleHintOf({ reason }: LogboomError, { stale }: StaleCommandOptions): string | undefined {
  if (stale && reason === 'PARTITION_NOT_FOUND') return 'Ask another node with --address.';
  if (!isLeaderless(reason)) return undefined;
  if (stale)
    return 'A node of release 0.4.0 or earlier ignores --stale here. Ask another, or use `logboom read --stale`.';
  return `${staleOffer} \`logboom status\` shows which nodes are down.`;
}

/** An age that has grown by less than this, beyond the time that has passed, is put down to a delayed message. */
const delayMsMax = 1000;

/** Prints the first staleness before any output, and a later one only if it is worse. */
export class StalenessReport {
  readonly #print: (staleness: Staleness) => void;
  #printed: (Staleness & { readonly completeAtMs: number })[] = [];

  constructor(print: (staleness: Staleness) => void) {
    this.#print = print;
  }

  add(staleness: Staleness): void {
    const completeAtMs = performance.now() - (staleness.maxAgeMs ?? Infinity);
    const isCovered = this.#printed.some(
      (printed) =>
        printed.nodeId === staleness.nodeId &&
        printed.completeAtMs <= completeAtMs + delayMsMax &&
        staleness.missingPartitions.every((partition) => printed.missingPartitions.includes(partition)),
    );
    if (isCovered) return;
    this.#printed.push({ ...staleness, completeAtMs });
    this.#print(staleness);
  }

  reset(): void {
    this.#printed = [];
  }
}

function printStaleness({ stderr }: CommandIo, { output }: CommonOptions, staleness: Staleness): void {
  // A progress bar may be on the line.
  if (stderr.isTTY === true) stderr.write('\r\u001b[K');
  stderr.write(output === 'json' ? toJsonLine({ staleness }) : stalenessText(staleness));
}

export function stalenessText({ nodeId, maxAgeMs, missingPartitions, unappliedEntries }: Staleness): string {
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

/** Like {@link withAction}, for a command that takes `--stale`. */
export function withQueryAction<Options, Args>(
  command: Command,
  io: CommandIo,
  help: string,
  action: Action<Options, Args>,
): Command {
  return withAction(command.addOption(staleOption()), io, help, action, (options, run) =>
    withQueryClient(io, options, run),
  );
}
