/** Asks the person at the terminal before something costly or final. */
import { createInterface } from 'node:readline';
import { Option } from 'commander';
import type { CommandContext } from './context.js';
import { CommandError } from './failure.js';
import type { CommandIo } from './io.js';

export interface AskOptions {
  readonly yes?: boolean;
}

export const yesOption = (): Option => new Option('-y, --yes', 'do not ask in a terminal');

export const canAsk = ({ stdin, stderr }: CommandIo): boolean => stdin.isTTY === true && stderr.isTTY === true;

/** Scripts are not asked: those without a terminal, and those that read JSON. */
export const asksBeforeDeleting = ({ io, format }: CommandContext, { yes }: AskOptions): boolean =>
  !yes && format === 'text' && canAsk(io);

/** @throws CommandError unless the answer is yes */
export async function confirm(context: CommandContext, question: string): Promise<void> {
  if (!(await ask(context, question))) throw new CommandError('NOT_CONFIRMED', 'nothing was deleted');
}

export const confirmDeletion = (context: CommandContext, what: string): Promise<void> =>
  confirm(context, `Delete ${what}? This cannot be undone.`);

/** Returns whether the answer is yes. An interrupt and the end of the input count as no. */
export async function ask({ io, signal }: CommandContext, question: string): Promise<boolean> {
  io.stderr.write(`${question} [y/N] `);
  const lines = createInterface({ input: io.stdin, terminal: false, signal });
  const answer = await new Promise<string | undefined>((resolve) =>
    lines.once('line', resolve).once('close', () => resolve(undefined)),
  );
  lines.close();
  // Nobody has pressed Enter, so the cursor is still behind the question.
  if (answer === undefined) io.stderr.write('\n');
  return /^y(es)?$/i.test(answer?.trim() ?? '');
}
