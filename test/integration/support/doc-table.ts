/** Types the commands that a table of the manual has in its second column. */
import { spawnSync } from 'node:child_process';
import { readFileSync, writeFileSync } from 'node:fs';
import path from 'node:path';
import { expect } from 'vitest';
import { runHere } from '../../cli/command-runner.js';
import { launcher, type ServerHost } from './server-process.js';

export interface Terminal {
  /** The value of LOGBOOM_ADDRESS. */
  readonly address?: string;
  /** The node whose configuration is `FILE`, and whose data directory is `DATA_DIR`. */
  readonly host?: ServerHost;
  /** The values of the other words in capitals. */
  readonly words?: Readonly<Record<string, string | number>>;
  readonly exitCode?: number;
}

export class TableRow {
  readonly symptom: string;
  /** The commands that have not been typed yet. */
  readonly left: string[];

  constructor(symptom: string, cell: string) {
    this.symptom = symptom;
    this.left = [...cell.matchAll(/`([^`]+)`/g)].map(([, command]) => command!);
  }

  /** Runs the row's next command, checks its exit code, and returns its output. A server is only spawned. */
  async type({ address = '', host, words, exitCode = 0 }: Terminal): Promise<string> {
    const values: Terminal['words'] = {
      ...(host && { FILE: configurationOf(host), DATA_DIR: host.dataDirectory }),
      ...words,
    };
    const written = this.left.shift() ?? expect.unreachable(`"${this.symptom}" has no further command`);
    const command = written.replace(
      /\b[A-Z_]{2,}\b/g,
      (word) => `${values[word] ?? expect.unreachable(`what is ${word}?`)}`,
    );
    const [program, ...args] = command.split(' ');
    if (program === 'logboom' && args[0] === 'server') {
      // The host adds this option itself.
      expect(args.slice(-2)).toEqual(['--config', values['FILE']]);
      host!.spawn({}, [launcher, ...args.slice(0, -2)]);
      return '';
    }
    const { code, text, errors } =
      program === 'logboom' ? await runHere(args, { env: { LOGBOOM_ADDRESS: address } }) : inShell(command);
    expect(code, `${command}\n${text}${errors}`).toBe(exitCode);
    return text + errors;
  }
}

export function configurationOf({ directory, port, dataDirectory, settings }: ServerHost): string {
  const file = path.join(directory, 'logboom.yaml');
  writeFileSync(file, JSON.stringify({ port, dataDir: dataDirectory, ...settings }));
  return file;
}

function inShell(command: string): { code: number | null; text: string; errors: string } {
  const { status, stdout, stderr } = spawnSync('bash', ['-c', command], { encoding: 'utf8' });
  return { code: status, text: stdout, errors: stderr };
}

/** The rows of all tables in a section of a page of docs/. A symptom is the text of its cell, without link targets. */
export function rowsUnder(page: string, heading: string): TableRow[] {
  const sections = readFileSync(path.join(import.meta.dirname, '../../../docs', page), 'utf8').split(/^## /m);
  const section = sections.find((text) => text.startsWith(`${heading}\n`)) ?? '';
  return section
    .split('\n\n')
    .flatMap((table) => [...table.matchAll(/^\| (.*?) +\| (.*?) +\|/gm)].slice(2))
    .map(([, symptom, cell]) => new TableRow(symptom!.replaceAll(/\[(.*?)\]\(.*?\)/g, '$1'), cell!));
}
