/**
 * Reserves disk space for a file without writing it. Node has no fallocate(2), so the program of util-linux or BusyBox
 * makes the call.
 */
import { spawn } from 'node:child_process';
import * as fs from 'node:fs';
import type { Socket } from 'node:net';
import { promisify } from 'node:util';

/**
 * These are the statfs(2) types of ext4, XFS and tmpfs. They let a write into reserved space succeed on a full disk.
 * Others may accept the call and promise less.
 */
const trustedFileSystems: readonly number[] = [0xef53, 0x5846_5342, 0x0102_1994];
const statBlockBytes = 512;
/** A shell inherits the files that LevelDB has open, and their space is not freed before it ends. */
const shellLifeMs = 60_000;
/** Appends and the node's stop wait for a reservation. */
const answerMsMax = 10_000;

let shell: FallocateShell | undefined;

/**
 * Returns whether the file now has `sizeBytes`, all allocated. The cause of a failure does not matter, because the
 * caller then writes the bytes, and that write reports a full or broken disk. The descriptor must stay open until this
 * resolves.
 */
export async function reserveSpace(descriptor: number, sizeBytes: number): Promise<boolean> {
  try {
    // The file's own path is unsafe: the program may outlive a killed node, and the path may then belong to another
    // file.
    const path = `/proc/${await fs.promises.readlink('/proc/self')}/fd/${descriptor}`;
    if (!trustedFileSystems.includes((await fs.promises.statfs(path)).type)) return false;
    if (!(await currentShell().run(path, sizeBytes))) return false;
    const { size, blocks } = await promisify(fs.fstat)(descriptor);
    return size >= sizeBytes && blocks * statBlockBytes >= sizeBytes;
  } catch {
    return false;
  }
}

function currentShell(): FallocateShell {
  if (shell !== undefined) return shell;
  const started = new FallocateShell();
  setTimeout(() => {
    shell = undefined;
    started.end();
  }, shellLifeMs).unref();
  return (shell = started);
}

/** The script prints one character for each request line. */
const script = 'while read -r size path; do if fallocate -l "$size" "$path"; then printf y; else printf n; fi; done';

/**
 * Runs fallocate from a long-lived shell, because forking this process for every file is too expensive. With 300 MB of
 * memory, a fork blocks the thread for 10 ms, and the page faults that follow take up to 60 ms. The shell exits when
 * its input closes, even if this process is killed.
 */
class FallocateShell {
  readonly #input: Socket;
  readonly #output: Socket;
  readonly #pid: number | undefined;
  readonly #waiting: ((isDone: boolean) => void)[] = [];

  constructor() {
    const env = { PATH: process.env['PATH'] ?? '/usr/bin:/bin' };
    // The shell gets its own process group, so that it can be killed together with the program.
    const child = spawn('/bin/sh', ['-c', script], { stdio: ['pipe', 'pipe', 'ignore'], env, detached: true });
    this.#pid = child.pid;
    // Whatever goes wrong, the output closes.
    child.on('error', () => {}).unref();
    this.#input = (child.stdin as Socket).on('error', () => {}).unref();
    this.#output = (child.stdout as Socket).on('error', () => {});
    this.#output.setEncoding('latin1').on('data', (answers: string) => {
      for (const answer of answers) this.#waiting.shift()?.(answer === 'y');
      if (this.#waiting.length === 0) this.#output.unref();
    });
    // The output closes only after any running fallocate has exited too, because it shares the pipe.
    this.#output.on('close', () => {
      for (const answer of this.#waiting.splice(0)) answer(false);
    });
  }

  run(path: string, sizeBytes: number): Promise<boolean> {
    if (this.#output.destroyed) return Promise.resolve(false);
    this.#output.ref();
    this.#input.write(`${sizeBytes} ${path}\n`);
    // Even after a timeout, the result waits for the program to exit. A late fallocate could otherwise find another
    // file under the descriptor.
    const timer = setTimeout(() => this.#kill(), answerMsMax);
    return new Promise<boolean>((resolve) => this.#waiting.push(resolve)).finally(() => clearTimeout(timer));
  }

  #kill(): void {
    try {
      if (this.#pid !== undefined) process.kill(-this.#pid, 'SIGKILL');
    } catch {
      // The shell has just exited.
    }
  }

  /** Pending requests still complete. */
  end(): void {
    this.#input.end();
  }
}
