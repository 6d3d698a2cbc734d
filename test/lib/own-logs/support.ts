import { spawn } from 'node:child_process';
import { once } from 'node:events';
import { existsSync, readdirSync, readFileSync, statSync } from 'node:fs';
import path from 'node:path';
import { gunzipSync } from 'node:zlib';
import { onTestFinished } from 'vitest';
import type { ChildProcess } from 'node:child_process';
import type { OwnLogSettings } from '../../../src/lib/own-logs/own-log.js';

export type Line = Record<string, unknown>;

/** Without a last line that is still being written. */
const parseLines = (text: string): Line[] =>
  text
    .split('\n')
    .slice(0, -1)
    .map((line) => JSON.parse(line) as Line);

/** Oldest first, with the current one. */
export function filesOf(file: string): string[] {
  if (!existsSync(file)) return [];
  const rotated = readdirSync(path.dirname(file)).filter((name) => name.startsWith(`${path.basename(file)}.`));
  return [...rotated.toSorted().map((name) => path.join(path.dirname(file), name)), file];
}

export const contentOf = (file: string): Buffer =>
  file.endsWith('.gz') ? gunzipSync(readFileSync(file)) : readFileSync(file);

export const linesOf = (file: string): Line[] =>
  filesOf(file).flatMap((each) => parseLines(contentOf(each).toString()));

export const messagesOf = (file: string): unknown[] => linesOf(file).map(({ msg }) => msg);

export const numbersOf = (file: string): number[] =>
  linesOf(file).flatMap(({ n }) => (typeof n === 'number' ? [n] : []));

export const bytesOf = (file: string): number =>
  filesOf(file).reduce((sum, each) => sum + (statSync(each, { throwIfNoEntry: false })?.size ?? 0), 0);

export const upTo = (end: number, first = 0): number[] => Array.from({ length: end - first }, (_, at) => first + at);

const ownLogModule = new URL('../../../dist/lib/own-logs/own-log.js', import.meta.url).href;

/** A process with an `OwnLog`. Code given to `run` can use `log`, and `count(lines, bytes)`, which logs lines with a number `n`. */
export class LoggingProcess {
  errors = '';
  readonly exited: Promise<unknown[]>;
  readonly #child: ChildProcess;

  constructor(settings: Partial<OwnLogSettings>, name = 'one', nodeFlags: readonly string[] = []) {
    const program = `
      import { randomBytes } from 'node:crypto';
      import { OwnLog } from ${JSON.stringify(ownLogModule)};
      const name = ${JSON.stringify(name)};
      const log = new OwnLog(${JSON.stringify({ level: 'info', format: 'json', ...settings })}, name);
      let n = 0;
      const count = (lines, bytes = 0) => {
        while (lines-- > 0) log.logger.info('counted', { n: n++, name, text: randomBytes(bytes / 2).toString('hex') });
      };
      process.on('message', (code) => process.send({ result: eval(code) }));`;
    this.#child = spawn(process.execPath, [...nodeFlags, '--input-type=module', '-e', program], {
      stdio: ['ignore', 'ignore', 'pipe', 'ipc'],
    });
    this.#child.stderr?.setEncoding('utf8').on('data', (text: string) => (this.errors += text));
    this.exited = once(this.#child, 'close');
    onTestFinished(async () => {
      if (this.#child.connected) await this.run('process.exit(0)');
    });
  }

  /** Resolves with the value of the code, or when the process has ended. */
  async run(code: string): Promise<unknown> {
    this.#child.send(code, () => {});
    const [answer] = await Promise.race([once(this.#child, 'message'), this.exited]);
    return (answer as { result?: unknown } | null)?.result;
  }

  /** Linux only. */
  get writerPid(): number {
    const { pid } = this.#child;
    return Number(readFileSync(`/proc/${pid}/task/${pid}/children`, 'utf8'));
  }
}
