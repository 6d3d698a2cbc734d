/** Implements `logboom sql`. */
import { isUtf8 } from 'node:buffer';
import { createInterface } from 'node:readline';
import { addAbortSignal } from 'node:stream';
import { buffer } from 'node:stream/consumers';
import { decodeTextFile } from '../../lib/base/text-file.js';
import { makeContext } from '../common/context.js';
import { CommandError, failureText, UsageError } from '../common/failure.js';
import { escapeControls, formatFields } from '../common/format.js';
import type { CommandIo } from '../common/io.js';
import { someExportNames } from '../common/stream-names.js';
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

const help = `End a statement with ; and cancel it with Ctrl-C.
  \\d        list the tables
  \\d TABLE  show the columns of a table
  \\q        leave, as Ctrl-D does`;

/** Implements the interactive prompt of `logboom sql`. */
async function runPrompt(run: SqlRun): Promise<void> {
  const { io, signal } = run.context;
  // The prompt uses standard error, so that `logboom sql > FILE` keeps only results. The history stays in memory:
  // statements may hold secrets.
  const terminal = createInterface({ input: io.stdin, output: io.stderr, terminal: true, historySize: 1000, signal });
  let typed = '';
  let running: AbortController | undefined;
  let isClosed = false;
  const prompt = (): void => {
    terminal.setPrompt(typed === '' ? 'logboom> ' : '     ... ');
    if (!isClosed) terminal.prompt();
  };
  terminal.on('close', () => (isClosed = true));
  // The terminal is in raw mode, so Ctrl-C is a key and no signal.
  terminal.on('SIGINT', () => {
    if (running) return running.abort();
    typed = '';
    terminal.write(null, { ctrl: true, name: 'e' });
    terminal.write(null, { ctrl: true, name: 'u' });
    io.stderr.write('^C\n');
    prompt();
  });

  /** Reports a failure without ending the session. */
  const attempt = async (work: (own: SqlRun) => Promise<void>): Promise<void> => {
    running = new AbortController();
    const either = AbortSignal.any([signal, running.signal]);
    try {
      await work({ ...run, context: { ...run.context, signal: either } });
    } catch (error) {
      io.stderr.write(either.aborted ? 'cancelled\n' : failureText(error));
    } finally {
      running = undefined;
    }
  };

  io.stderr.write(`${help}\n`);
  prompt();
  try {
    for await (const line of terminal) {
      const command = typed === '' ? line.trim().replace(/\s*;$/, '') : '';
      if (/^(\\q|quit|exit)$/i.test(command)) return;
      if (/^(\\|help$)/i.test(command)) {
        await attempt((own) => runCommand(own, command));
      } else {
        const { statements, rest } = splitScript(`${typed}${line}\n`);
        typed = rest;
        await attempt(async (own) => {
          for (const statement of statements) await runStatement(own, statement);
        });
      }
      prompt();
    }
    io.stderr.write('\n');
  } finally {
    terminal.close();
  }
}

/** Quotes a name if a statement would need the quotes. */
const quoted = (name: string): string => (/^[a-z_][a-z\d_]*$/.test(name) ? name : `"${name}"`);

async function runCommand(run: SqlRun, command: string): Promise<void> {
  const { client, context } = run;
  if (/^(\\[?h]|help)$/i.test(command)) return void context.io.stderr.write(`${help}\n`);
  const [isTables, table] = /^\\dt?(?:\s+(.+))?$/.exec(command) ?? [];
  if (isTables === undefined) throw new UsageError(`there is no command ${command}`, 'See \\?');
  const lines: string[] = [];
  if (table === undefined) {
    for await (const { name } of client.topics.list({ signal: context.signal })) lines.push(quoted(name));
    const archives = run.options.stale ? [] : await someExportNames(client);
    for (const name of archives) lines.push(`archive.${quoted(name)}`);
  } else {
    const { columns } = await client.sql.query(`SELECT * FROM ${table} LIMIT 0`, { signal: context.signal });
    const fields = columns.map(({ name, type }) => [escapeControls(name), escapeControls(type)]);
    lines.push(...formatFields(fields, 13));
  }
  await context.output.write(lines.map((line) => `${line}\n`).join(''));
  run.resetStaleness();
}
