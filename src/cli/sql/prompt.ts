/** Implements the interactive prompt of `logboom sql`. */
import { createInterface } from 'node:readline';
import { failureText, UsageError } from '../common/failure.js';
import { escapeControls, formatFields } from '../common/format.js';
import { someExportNames } from '../common/stream-names.js';
import { runStatement, type SqlRun } from './run-statement.js';
import { splitScript } from './statements.js';

const help = `End a statement with ; and cancel it with Ctrl-C.
  \\d        list the tables
  \\d TABLE  show the columns of a table
  \\q        leave, as Ctrl-D does`;

export async function runPrompt(run: SqlRun): Promise<void> {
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
