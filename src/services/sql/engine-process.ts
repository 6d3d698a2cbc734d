/** The node's side of one child process. */
import { spawn, type ChildProcess } from 'node:child_process';
import { setPriority } from 'node:os';
import type { Duplex } from 'node:stream';
import { fileURLToPath } from 'node:url';
import { deserialize } from 'node:v8';
import { LogboomError } from '../../lib/base/errors.js';
import type { Logger } from '../../lib/base/ports/logger.js';
import { limitingGroup } from '../../lib/platform/container.js';
import { containerMemoryMarker, memoryMarker, offerToKernel } from '../../lib/platform/watched-child.js';
import { programFile } from '../../lib/platform/package-files.js';
import { outOfMemory } from './common/errors.js';
import { channelDescriptor, frameOf, lengthBytes } from './common/messages.js';
import { isRuntimeTuned } from '../../lib/platform/runtime-tuning.js';
import type { NodeResponse, ChildOptions, Job, JobOutcome, ChildRequest } from './common/messages.js';

const childModule = fileURLToPath(programFile('sql-engine'));

const messageBytesMax = 64 * 2 ** 20;
const keptErrorLength = 4096;
const niceness = 5;

export class EngineProcess {
  /** Resolves when the process is gone. */
  readonly ended: Promise<void>;
  readonly #child: ChildProcess;
  /** The channel is undefined if the process could not be started for lack of descriptors. */
  readonly #channel: Duplex | undefined;
  readonly #received: Buffer[] = [];
  #receivedBytes = 0;
  #errorText = '';
  #isKilled = false;
  #failure: LogboomError | undefined;
  #wake: () => void = () => {};

  constructor({ memoryBytes, threads, group = limitingGroup() }: Omit<ChildOptions, 'parentPid'>, logger: Logger) {
    const options: ChildOptions = { memoryBytes, threads, group, parentPid: process.pid };
    const flags = [`--max-old-space-size=${Math.ceil(memoryBytes / 2 ** 20)}`, '--max-semi-space-size=4'];
    // The library assigns the fields of a struct to a plain object, where one named __proto__ would be lost.
    flags.push('--disable-proto=delete');
    // The node's environment may hold credentials.
    const env = { TZ: 'UTC', ...(isRuntimeTuned ? { MALLOC_ARENA_MAX: '2' } : { LOGBOOM_RUNTIME_TUNING: 'off' }) };
    const child = spawn(process.execPath, [...flags, childModule, JSON.stringify(options)], {
      env,
      stdio: ['ignore', 'ignore', 'pipe', 'pipe'],
    });
    this.#child = child;
    this.ended = new Promise((resolve) => {
      const end = (how: string): void => {
        this.#failure ??= this.#failureOf(how, memoryBytes, logger);
        this.#wake();
        resolve();
      };
      child.on('error', (error) => end(error.message));
      child.on('close', (code, signal) => end(signal ?? `exit code ${code}`));
    });
    if (child.pid === undefined) return;
    yieldToNode(child.pid);
    child.stderr?.on(
      'data',
      (bytes: Buffer) => (this.#errorText = (this.#errorText + bytes.toString()).slice(-keptErrorLength)),
    );
    this.#channel = child.stdio[channelDescriptor] as Duplex;
    // The exit of the process reports the failure.
    this.#channel.on('error', () => {});
    this.#channel.on('data', (bytes: Buffer) => {
      this.#received.push(bytes);
      this.#receivedBytes += bytes.length;
      if (this.#receivedBytes > messageBytesMax) this.kill();
      this.#wake();
    });
  }

  get isAlive(): boolean {
    return !this.#isKilled && this.#failure === undefined;
  }

  send(message: Job | NodeResponse): void {
    this.#channel?.cork();
    for (const bytes of frameOf(message)) this.#channel?.write(bytes);
    this.#channel?.uncork();
  }

  /** @throws LogboomError QUERY_LIMIT_EXCEEDED or WORKER_FAILED when the process has ended */
  async receive(): Promise<ChildRequest | JobOutcome> {
    for (;;) {
      const size =
        this.#receivedBytes < lengthBytes ? Infinity : Buffer.concat(this.#received, lengthBytes).readUInt32LE();
      // The child sends nothing further before it has a response.
      if (this.#receivedBytes >= lengthBytes + size) {
        this.#receivedBytes = 0;
        return deserialize(Buffer.concat(this.#received.splice(0)).subarray(lengthBytes)) as ChildRequest | JobOutcome;
      }
      if (this.#failure !== undefined) throw this.#failure;
      await new Promise<void>((resolve) => (this.#wake = resolve));
    }
  }

  kill(): void {
    this.#isKilled = true;
    if (this.#child.pid !== undefined) this.#child.kill('SIGKILL');
  }

  #failureOf(how: string, memoryBytes: number, logger: Logger): LogboomError {
    if (this.#errorText.includes(memoryMarker)) return outOfMemory(memoryBytes);
    if (this.#errorText.includes(containerMemoryMarker))
      return new LogboomError(
        'WORKER_FAILED',
        "The statement was ended near the container's memory limit, which would kill the node too. Raise the limit, or lower sql.memoryBytes or sql.concurrent.",
      );
    if (!this.#isKilled) logger.warn('SQL child process exited unexpectedly', { how, output: this.#errorText });
    const advice =
      "If the machine is short of memory, lower sql.memoryBytes or sql.concurrent. The node's log has more.";
    return new LogboomError('WORKER_FAILED', `The process that ran the statement has ended (${how}). ${advice}`);
  }
}

/** Gives the node priority over the child for CPU and memory, where the system allows it. */
function yieldToNode(pid: number): void {
  offerToKernel(pid);
  try {
    setPriority(pid, niceness);
  } catch {
    // The node's own priority is lower still.
  }
}
