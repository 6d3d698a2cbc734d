/**
 * Runs journalctl once. `--follow` is avoided because many versions then show only the last boot. `--after-cursor` is
 * avoided because they skip an entry if the cursor's own entry is gone.
 */
import { spawn, type ChildProcessByStdio } from 'node:child_process';
import type { Readable } from 'node:stream';
import { ExportReader, fieldTextOf, type JournalEntry } from './export-format.js';
import type { JournalCursor } from './positions.js';

const waitMs = 500;
const silentMsMax = 120_000;
const stderrLengthMax = 500;

export function cursorOf(entry: JournalEntry): JournalCursor {
  const text = fieldTextOf(entry, '__CURSOR') ?? '';
  const [, sequence, number = '', micros = ''] = /^s=([\da-f]{32});i=([\da-f]+);.*\bt=([\da-f]+)/.exec(text) ?? [];
  if (sequence === undefined) throw new Error(`journalctl gave a cursor of an unknown form: "${text.slice(0, 200)}"`);
  return { sequence, number: parseInt(number, 16), micros: parseInt(micros, 16) };
}

export class Journalctl {
  readonly #child: ChildProcessByStdio<null, Readable, Readable>;
  readonly #reader: ExportReader;
  #stderr = '';
  #failure: string | undefined;
  #hasEnded = false;
  #silentMs = 0;
  #notify = (): void => {};

  /**
   * The output begins with the sequence of `from`. The entries of others get mixed in if their files grow meanwhile.
   * @param matches if there are any, an entry must have one of these, such as `PRIORITY=3`
   */
  constructor(
    program: string,
    directory: string,
    from: Omit<JournalCursor, 'micros'>,
    keptBytesMax: number,
    matches: readonly string[] = [],
  ) {
    // journalctl seeks by time in the files of other sequences, so a time in the far future excludes them.
    const cursor = `s=${from.sequence};i=${from.number.toString(16)};t=${Number.MAX_SAFE_INTEGER.toString(16)}`;
    const args = [`--directory=${directory}`, `--cursor=${cursor}`, '--output=export', '--all', '--no-pager'];
    args.push(...matches.flatMap((match) => ['+', match]).slice(1));
    // The child must not inherit the agent's token. Under systemd, it would send its errors to the journal by default.
    const env = { ...process.env, LOGBOOM_TOKEN: undefined, SYSTEMD_LOG_TARGET: 'console', SYSTEMD_COLORS: '0' };
    this.#reader = new ExportReader(keptBytesMax);
    this.#child = spawn(program, args, { env, stdio: ['ignore', 'pipe', 'pipe'] });
    this.#child.on('error', ({ code, message }: NodeJS.ErrnoException) => {
      this.#failure =
        code === 'ENOENT'
          ? "journalctl was not found; install the package systemd, or add its directory to the agent's PATH"
          : `journalctl cannot be started: ${message}`;
    });
    this.#child.on('close', (code, signal) => {
      const how = signal === null ? `failed with exit code ${code}` : `was killed by ${signal}`;
      if (code !== 0) this.#failure ??= `journalctl ${how}${this.stderrNote}; it will be started again`;
      this.#hasEnded = true;
      this.#notify();
    });
    this.#child.stdout.on('readable', () => this.#notify());
    this.#child.stderr.setEncoding('utf8').on('data', (text: string) => {
      this.#stderr = (this.#stderr + text).slice(-stderrLengthMax);
    });
  }

  /** The child's standard error in parentheses, to be appended to a message. */
  get stderrNote(): string {
    const text = this.#stderr.trim().replaceAll(/\s+/g, ' ');
    return text && ` (${text})`;
  }

  /**
   * Between calls the pipe fills up, and journalctl waits.
   *
   * @returns the next entries, an empty list after a short wait, or undefined at the end
   */
  async next(): Promise<JournalEntry[] | undefined> {
    const chunk = this.#child.stdout.read() as Buffer | null;
    if (chunk !== null) {
      this.#silentMs = 0;
      return this.#reader.push(chunk);
    }
    if (this.#failure !== undefined) throw new Error(this.#failure);
    if (this.#hasEnded) return undefined;
    if (this.#silentMs >= silentMsMax)
      throw new Error(`journalctl has written nothing for ${silentMsMax / 1000} s; it will be started again`);
    await new Promise<void>((resolve) => {
      const timer = setTimeout(() => {
        this.#silentMs += waitMs;
        resolve();
      }, waitMs);
      this.#notify = () => resolve(clearTimeout(timer));
    });
    return [];
  }

  stop(): void {
    if (this.#child.pid !== undefined) this.#child.kill('SIGKILL');
    this.#child.stdout.destroy();
    this.#child.stderr.destroy();
  }
}
