/** Journal files that the real systemd-journal-remote writes. */
import { execFileSync } from 'node:child_process';
import fs from 'node:fs';
import path from 'node:path';

/** A list repeats its field. */
export type Fields = Readonly<Record<string, string | Buffer | readonly string[]>>;

export const firstMicros = Date.UTC(2026, 0, 31) * 1000;

export function exported(fields: Fields): Buffer {
  const pieces = Object.entries(fields).flatMap(([name, values]) =>
    [values].flat().flatMap((value) => {
      if (typeof value === 'string' && !value.includes('\n')) return [`${name}=${value}\n`];
      const length = Buffer.alloc(8);
      length.writeUInt32LE(Buffer.byteLength(value));
      return [`${name}\n`, length, value, '\n'];
    }),
  );
  return Buffer.concat([...pieces, '\n'].map((piece) => Buffer.from(piece)));
}

export class TestJournal {
  readonly directory: string;
  /** A script named journalctl, alone in its directory. */
  readonly program: string;
  /** The next entry gets these. */
  micros = firstMicros;
  boot = 1;
  readonly #tools: string;
  #count = 0;

  constructor(tools: string, root: string) {
    this.#tools = tools;
    this.directory = path.join(root, 'journal');
    this.program = path.join(root, 'bin', 'journalctl');
    for (const directory of [this.directory, path.dirname(this.program)]) fs.mkdirSync(directory);
    this.install();
  }

  /** @param script makes the shell's command of the one that runs the real program */
  install(script = (real: string): string => `exec ${real}`): void {
    const text = `#!/bin/sh\nexport PATH=/usr/bin:/bin\n${script(`'${this.#tools}' journalctl "$@"`)}\n`;
    fs.writeFileSync(`${this.program}.new`, text, { mode: 0o755 });
    fs.renameSync(`${this.program}.new`, this.program);
  }

  file(name = 'system'): string {
    return path.join(this.directory, `${name}.journal`);
  }

  write(entries: readonly (string | Fields)[], name = 'system'): void {
    const input = `${this.directory}.export`;
    const texts = entries.map((entry) =>
      exported({
        __REALTIME_TIMESTAMP: String(this.micros++),
        __MONOTONIC_TIMESTAMP: String(++this.#count),
        _BOOT_ID: String(this.boot).padStart(32, '0'),
        ...(typeof entry === 'string' ? { MESSAGE: entry } : entry),
      }),
    );
    fs.writeFileSync(input, Buffer.concat(texts));
    execFileSync(this.#tools, ['systemd-journal-remote', `--output=${this.file(name)}`, input], { stdio: 'pipe' });
  }

  /** Writes the entries to a new file of the same sequence. The writer rotates when the header says that a hash table is full. */
  rotateAndWrite(entries: readonly (string | Fields)[]): void {
    const dataCountOffset = 208;
    const descriptor = fs.openSync(this.file(), 'r+');
    fs.writeSync(descriptor, Buffer.from([0xff, 0xff, 0x0f]), 0, 3, dataCountOffset);
    fs.closeSync(descriptor);
    this.write(entries);
  }

  /** The oldest comes first. */
  archives(): string[] {
    const names = fs.readdirSync(this.directory).filter((name) => name.includes('@'));
    return names.sort().map((name) => path.join(this.directory, name));
  }

  /** Deletes all archives. */
  vacuum(): void {
    execFileSync(this.#tools, ['journalctl', `--directory=${this.directory}`, '--vacuum-size=1'], { stdio: 'pipe' });
  }
}
