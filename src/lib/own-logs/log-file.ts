/**
 * Passes lines to the process that writes the log file (writer.ts). No thread of this process touches the volume: one that hung
 * there would be missing from libuv's pool, which syncs the WAL, and would keep the process from exiting.
 */
import { spawn, type ChildProcess } from 'node:child_process';
import { readSync, writeSync } from 'node:fs';
import { fileURLToPath } from 'node:url';
import { backoffMs } from '../async/backoff.js';
import { programFile } from '../platform/package-files.js';
import { arrangeFatalReport } from './fatal-report.js';
import { answerFd, farewell, type OwnLogFileOptions, type WriterResponse } from './writer-protocol.js';
import { isRuntimeTuned } from '../platform/runtime-tuning.js';
import type { Socket } from 'node:net';
import type { Logger } from '../base/ports/logger.js';
import type { LineQueue } from './line-queue.js';

const writerModule = fileURLToPath(programFile('log-writer'));
const restartLimits = { minMs: 1000, maxMs: 60_000 };
/** How long a process that ends waits for its last lines. */
const closeMs = 2000;
const sendCharacters = 64 * 1024;

interface Writer {
  readonly lines: Socket;
  readonly answers: Socket;
  /**
   * How many of the queue's lines the writer has been sent. `unsent` is the part of them that did not fit into the pipe
   * yet.
   */
  sentLines: number;
  unsent: Buffer;
  unparsed: string;
}

export class OwnLogFile {
  readonly #options: OwnLogFileOptions;
  readonly #queue: LineQueue;
  readonly #logger: Logger;
  readonly #reportFd = arrangeFatalReport();
  #writer: Writer | undefined;
  #restart: NodeJS.Timeout | undefined;
  #restarts = 0;
  #isFailing = false;
  #isClosed = false;

  constructor(options: OwnLogFileOptions, queue: LineQueue, logger: Logger) {
    this.#options = options;
    this.#queue = queue;
    this.#logger = logger;
  }

  start(): void {
    const report = this.#reportFd === undefined ? [] : [this.#reportFd];
    const flags = isRuntimeTuned ? ['--max-semi-space-size=1', '--v8-pool-size=1'] : [];
    const args = [...flags, writerModule, JSON.stringify(this.#options)];
    try {
      // A writer that hangs must hold nothing that others wait for, such as this process's standard error.
      const child = spawn(process.execPath, [...args, ...report.map(() => 'report')], {
        stdio: ['pipe', 'ignore', 'ignore', 'pipe', ...report],
        cwd: '/',
        env: { ...process.env, NODE_OPTIONS: '', UV_THREADPOOL_SIZE: '2' },
        detached: true,
      });
      child.on('error', (error) => this.#onLost(error.message)).unref();
      if (child.pid !== undefined) this.#adopt(child);
    } catch (error) {
      this.#onLost((error as Error).message);
    }
  }

  /** Never waits. When it returns, the line is normally in the pipe, and so survives this process. */
  write(line: string): void {
    if (this.#isClosed) return;
    const { length } = this.#queue;
    this.#queue.push(line);
    if (this.#queue.length > length) this.#send();
  }

  /** Blocks until the file has every line, for at most `closeMs`. It also runs on exit, when no callback is called any more. */
  close(): void {
    if (this.#isClosed) return;
    if (this.#writer === undefined) this.start();
    clearTimeout(this.#restart);
    const writer = this.#writer;
    const untilMs = performance.now() + closeMs;
    const received = Buffer.alloc(4096);
    while (writer && descriptorOf(writer.answers) >= 0 && this.#queue.length > 0 && performance.now() < untilMs) {
      this.#send();
      const bytes = withoutWaiting(() => readSync(descriptorOf(writer.answers), received));
      if (bytes > 0) this.#onAnswers(writer, received.toString('utf8', 0, bytes));
      else Atomics.wait(new Int32Array(new SharedArrayBuffer(4)), 0, 0, 2);
    }
    this.#isClosed = true;
    if (writer === undefined) return;
    if (writer.unsent.length === 0) writeNow(writer.lines, Buffer.from(farewell));
    writer.lines.destroy();
    writer.answers.destroy();
  }

  #adopt(child: ChildProcess): void {
    const lines = child.stdin as Socket;
    const answers = child.stdio[answerFd] as Socket;
    const writer: Writer = { lines, answers, sentLines: 0, unsent: Buffer.alloc(0), unparsed: '' };
    this.#writer = writer;
    for (const socket of [lines, answers]) socket.on('error', () => {}).unref();
    answers.setEncoding('utf8').on('data', (text: string) => this.#onAnswers(writer, text));
    child.on('close', (code, signal) => this.#onLost(`it ended with ${signal ?? `code ${code}`}`));
    this.#send();
  }

  /** Sends as much as the pipe accepts. The rest is sent at the next line or response. */
  #send(): void {
    const writer = this.#writer;
    while (writer) {
      if (writer.unsent.length === 0) {
        const lines = this.#queue.peek(writer.sentLines, sendCharacters);
        if (lines.length === 0) return;
        writer.sentLines += lines.length;
        writer.unsent = Buffer.from(lines.join(''));
      }
      const bytes = writeNow(writer.lines, writer.unsent);
      if (bytes === 0) return;
      writer.unsent = writer.unsent.subarray(bytes);
    }
  }

  #onAnswers(writer: Writer, text: string): void {
    const lines = (writer.unparsed + text).split('\n');
    writer.unparsed = lines.pop() ?? '';
    for (const line of lines) this.#onAnswer(writer, JSON.parse(line) as WriterResponse);
    this.#send();
  }

  #onAnswer(writer: Writer, answer: WriterResponse): void {
    const { file } = this.#options;
    switch (answer.type) {
      case 'written':
        writer.sentLines -= answer.lines;
        this.#queue.remove(answer.lines);
        this.#restarts = 0;
        if (this.#isFailing) this.#logger.warn('the log file is written again', { file });
        this.#isFailing = false;
        return;
      case 'failing':
        if (!this.#isFailing)
          this.#logger.error('the log file cannot be written; buffering lines', { file, cause: answer.cause });
        this.#isFailing = true;
        return;
      case 'taken':
        this.#logger.warn(
          'log.file belongs to another node or agent, so this log uses a separate file; put {name} into the path',
          {
            owner: answer.owner,
            file: answer.file,
          },
        );
    }
  }

  /** The next writer gets all lines that this one has not confirmed. */
  #onLost(cause: string): void {
    if (this.#isClosed) return;
    this.#writer = undefined;
    this.#logger.error('log file writer exited; restarting it', { cause });
    this.#restart = setTimeout(() => this.start(), backoffMs(restartLimits, ++this.#restarts)).unref();
  }
}

/**
 * Returns the raw descriptor, or -1 if it is closed or Node hides it. The stream is bypassed, because it would buffer
 * data that its pipe does not accept, and nothing can flush that buffer on exit.
 */
function descriptorOf(socket: Socket): number {
  return (socket as { _handle?: { fd?: number } | null })._handle?.fd ?? -1;
}

/** Returns the number of bytes taken. Without a descriptor the stream buffers them, up to the size of the queue. */
function writeNow(socket: Socket, bytes: Buffer): number {
  const descriptor = descriptorOf(socket);
  if (descriptor >= 0) return withoutWaiting(() => writeSync(descriptor, bytes));
  socket.write(bytes);
  return bytes.length;
}

/** Returns 0 if the non-blocking pipe is full, empty or closed. */
function withoutWaiting(transfer: () => number): number {
  try {
    return transfer();
  } catch {
    return 0;
  }
}
