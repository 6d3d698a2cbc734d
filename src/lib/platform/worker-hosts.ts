/** Runs a pool's worker in a thread of this process, or in a child process. */
import { spawn } from 'node:child_process';
import { Socket, type OnReadOpts, type SocketConstructorOpts } from 'node:net';
import type { Duplex } from 'node:stream';
import { fileURLToPath } from 'node:url';
import { parentPort, Worker } from 'node:worker_threads';
import { mib } from '../base/units.js';
import { limitingGroup } from './container.js';
import { freeBytes, isTransferable } from './free-bytes.js';
import { withSteadyHeap } from './heap-sizing.js';
import { returnFreedMemory } from './malloc.js';
import { MessageReader, sendMessage } from './message-channel.js';
import { containerMemoryMarker, memoryMarker, offerToKernel, watchThisProcess } from './watched-child.js';
import { isRuntimeTuned } from './runtime-tuning.js';
import type { WatchOptions } from './watched-child.js';

export interface Ending {
  readonly cause: 'memory' | 'container' | 'other';
  readonly error: unknown;
}

export interface HostOptions {
  readonly module: URL;
  readonly heapBytes: number;
  readonly onMessage: (message: unknown) => void;
}

/** The pool's end of the connection to a worker. */
export interface Host {
  /** Resolves when the worker has exited, and never rejects. */
  readonly ended: Promise<Ending>;
  send(message: unknown, moved: readonly ArrayBuffer[]): void;
  kill(): void;
}

/** The worker's end of the connection to its pool. */
interface PoolPort {
  /**
   * `cpuMs` is the process's CPU time since the last message arrived. It is undefined in a thread, which has no figure
   * of its own.
   */
  send(message: (cpuMs: number | undefined) => unknown, moved: readonly ArrayBuffer[]): void;
}

/** V8's default is 48 MiB per thread. A task's allocations for one record are garbage long before this is full. */
const youngGenerationMib = 12;
/** The channel avoids standard output, to which a native library may print. */
const channelDescriptor = 3;
const keptErrorLength = 16_384;
/** A child gets only the variables for libraries, the allocator, zones and locales. The others may hold credentials. */
const passedVariables = /^(?:(?:DY)?LD_\w+|MALLOC_\w+|TZ|TZDIR|LANG|LC_\w+|ICU_\w+|NODE_ICU_DATA|NODE_ENV)$/;

const tuningFlags = [
  // Buffers count towards the heap's growth, so V8's own choice would collect too often.
  '--heap-growing-percent=150',
  // A pool has up to a process for each core, so further threads for V8's compiler and collector would only hold up tasks.
  '--v8-pool-size=1',
  // With V8's limit of 920, compiling takes as much time as a dashboard's queries do in their first minutes.
  '--max-inlined-bytecode-size-cumulative=200',
  '--expose-gc',
];

/** Loaders and the like are for the main thread; a profile is of use only with the workers in it. */
const profileFlags = (): string[] => process.execArgv.filter((flag) => flag.startsWith('--cpu-prof'));

function free(buffers: readonly ArrayBuffer[]): void {
  for (const buffer of buffers) if (buffer.byteLength > 0) freeBytes(new Uint8Array(buffer));
}

export function startThread({ module, heapBytes, onMessage }: HostOptions): Host {
  const worker = withSteadyHeap(
    () =>
      new Worker(module, {
        execArgv: profileFlags(),
        resourceLimits: {
          maxOldGenerationSizeMb: Math.ceil(heapBytes / mib),
          maxYoungGenerationSizeMb: youngGenerationMib,
        },
      }),
  );
  let error: NodeJS.ErrnoException | undefined;
  worker.on('message', onMessage).on('error', (thrown: Error) => (error = thrown));
  return {
    ended: new Promise((resolve) => {
      worker.on('exit', () =>
        resolve({ cause: error?.code === 'ERR_WORKER_OUT_OF_MEMORY' ? 'memory' : 'other', error }),
      );
    }),
    send: (message, moved) => worker.postMessage(message, moved.filter(isTransferable)),
    kill: () => void worker.terminate(),
  };
}

export function startProcess({ module, heapBytes, onMessage }: HostOptions): Host {
  const flags = [
    ...profileFlags(),
    `--max-old-space-size=${Math.ceil(heapBytes / mib)}`,
    `--max-semi-space-size=${youngGenerationMib / 3}`,
    // The stack is about as large as a thread's.
    '--stack-size=3900',
    ...(isRuntimeTuned ? tuningFlags : []),
    '--no-deprecation',
  ];
  // Typed arrays, code and Node itself are outside the heap.
  const memoryBytes = 2 * heapBytes + 512 * mib;
  const watch: WatchOptions = { memoryBytes, parentPid: process.pid, group: limitingGroup() };
  const child = spawn(process.execPath, [...flags, fileURLToPath(module), JSON.stringify(watch)], {
    env: {
      ...(isRuntimeTuned ? { MALLOC_ARENA_MAX: '1' } : { LOGBOOM_RUNTIME_TUNING: 'off' }),
      ...Object.fromEntries(Object.entries(process.env).filter(([name]) => passedVariables.test(name))),
    },
    stdio: ['ignore', 'ignore', 'pipe', 'pipe'],
  });
  let output = '';
  const ended = new Promise<Ending>((resolve) => {
    child.on('error', (error) => resolve({ cause: 'other', error }));
    child.on('close', (code, signal) => {
      const error = new Error(`the process has ended (${signal ?? `exit code ${code}`}): ${output}`);
      resolve({ cause: causeIn(output), error });
    });
  });
  // The spawn failed for lack of file descriptors, so there is no channel either.
  if (child.pid === undefined) return { ended, send() {}, kill() {} };
  offerToKernel(child.pid);
  child.stderr?.on('data', (bytes: Buffer) => (output = (output + bytes.toString()).slice(-keptErrorLength)));
  const channel = child.stdio[channelDescriptor] as Duplex;
  channel.on('error', () => child.kill('SIGKILL'));
  const reader = new MessageReader(onMessage);
  let isBusy = false;
  channel.on('data', (bytes: Buffer) => {
    isBusy = false;
    try {
      reader.add(bytes);
    } catch (error) {
      output += String(error);
      channel.destroy(error as Error);
    }
  });
  return {
    ended,
    send(message, moved) {
      isBusy = true;
      sendMessage(channel, message, () => free(moved));
    },
    // Only a process that exits by itself writes its profile.
    kill: () => void (isBusy || profileFlags().length === 0 ? child.kill('SIGKILL') : channel.end()),
  };
}

function causeIn(output: string): Ending['cause'] {
  if (output.includes(containerMemoryMarker)) return 'container';
  const isOfV8 = /out of memory|allocation failed|invalid size error|invalid (array|string) length/i.test(output);
  return isOfV8 || output.includes(memoryMarker) ? 'memory' : 'other';
}

/** Works in a thread and in a child process. The pool sends a message only when the worker has sent one. */
export function connectToPool(onMessage: (message: unknown) => void): PoolPort {
  if (parentPort !== null) {
    const port = parentPort.on('message', onMessage);
    return { send: (message, moved) => port.postMessage(message(undefined), moved.filter(isTransferable)) };
  }
  const { setIdle } = watchThisProcess(JSON.parse(process.argv[2] ?? '') as WatchOptions);
  returnFreedMemory();
  // A service manager may send SIGTERM to all processes of the node, which still has queries to drain.
  process.on('SIGTERM', () => {});
  let before = process.cpuUsage();
  const reader = new MessageReader((message) => {
    setIdle(false);
    before = process.cpuUsage();
    onMessage(message);
  });
  const onread: OnReadOpts = {
    buffer: () => reader.readBuffer,
    callback(length, bytes) {
      reader.add(bytes, length);
      return true;
    },
  };
  const channel = new Socket({ fd: channelDescriptor, onread } as SocketConstructorOpts);
  channel
    .on('error', () => {})
    .on('close', () => process.exit())
    .resume();
  return {
    send(message, moved) {
      const { user, system } = process.cpuUsage(before);
      sendMessage(channel, message((user + system) / 1000), () => free(moved));
      setIdle(true);
    },
  };
}
