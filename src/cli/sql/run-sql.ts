/** Implements `logboom sql`. */
import { isUtf8 } from 'node:buffer';
import { addAbortSignal } from 'node:stream';
import { buffer } from 'node:stream/consumers';
import { decodeTextFile } from '../../lib/base/text-file.js';
import { makeContext } from '../common/context.js';
import { CommandError, UsageError } from '../common/failure.js';
import type { CommandIo } from '../common/io.js';
import { runPrompt } from './prompt.js';
import { runStatement, type SqlCommandOptions, type SqlRun } from './run-statement.js';
import { splitScript } from './statements.js';
import { withQueryClient } from '../common/stale.js';

export async function runSql(io: CommandIo, statement: string | undefined, options: SqlCommandOptions): Promise<void> {
  if (options.rawCsv && options.output !== 'csv') throw new UsageError('--raw-csv needs --output csv');
  const context = makeContext(io, options.output);
  await withQueryClient(io, options, async (client, resetStaleness) => {
    const run = { client, context, options, resetStaleness };
    if (statement === undefined && io.stdin.isTTY === true) {
      // This call detects an unreachable server or a refused token before the user types anything.
      await client.topics.list({ signal: context.signal }).next();
      resetStaleness();
      return runPrompt(run);
    }
    try {
      await runScript(run, statement ?? (await readScript(io)));
    } catch (error) {
      // An interrupt is an error, so that a script does not mistake a partial result for a complete one.
      if (io.interrupted.aborted) throw new CommandError('INTERRUPTED', 'interrupted: the result is not complete');
      if (!context.output.closed.aborted) throw error;
    }
  });
}

async function readScript({ interrupted, stdin }: CommandIo): Promise<string> {
  const bytes = await buffer(addAbortSignal(interrupted, stdin));
  // A search for a word in Latin-1 would silently find nothing. Statements in UTF-16 have zero bytes.
  if (!isUtf8(bytes) && !bytes.includes(0))
    throw new UsageError('standard input is neither UTF-8 nor UTF-16', 'Save the file as UTF-8.');
  return decodeTextFile(bytes);
}

async function runScript(run: SqlRun, script: string): Promise<void> {
  const { statements, rest } = splitScript(script);
  if (rest !== '') statements.push(rest);
  if (statements.length === 0) throw new UsageError('there is no statement');
  for (const [index, statement] of statements.entries()) {
    if (index > 0 && run.context.format === 'text') await run.context.output.write('\n');
    await runStatement(run, statement);
  }
}
