/** Implements the Logger port with pino. */
import { writeSync } from 'node:fs';
import { Writable } from 'node:stream';
import { pino, type DestinationStream, type Logger as Pino } from 'pino';
import type { LogFields, Logger } from '../base/ports/logger.js';

export interface LoggerOptions {
  readonly level: 'debug' | 'info' | 'warn' | 'error';
  readonly format: 'json' | 'text';
  /** Gets a copy of every line as JSON, regardless of `format`. */
  readonly copy?: (line: string) => void;
}

/**
 * Logs to a file descriptor, standard error if none is given, or to a stream; synchronously, so that the last lines before an
 * exit are there.
 */
export function makeLogger(options: LoggerOptions, destination: DestinationStream | number = 2): Logger {
  const onDropped = (lines: number): void => logger.warn('log lines could not be written and are lost', { lines });
  const target = typeof destination === 'number' ? new DescriptorLines(destination, onDropped) : destination;
  const settings = {
    level: options.level,
    base: null,
    timestamp: () => `,"time":"${new Date().toISOString()}"`,
    formatters: { level: (label: string) => ({ level: label }) },
  };
  const formatted = options.format === 'json' ? target : textLines(target);
  const write = (line: string): void => {
    formatted.write(line);
    options.copy?.(line);
  };
  const logger = wrap(pino(settings, { write }));
  return logger;
}

function wrap(logger: Pino): Logger {
  return {
    debug: (message, fields) => logger.debug(withErrors(fields), message),
    info: (message, fields) => logger.info(withErrors(fields), message),
    warn: (message, fields) => logger.warn(withErrors(fields), message),
    error: (message, fields) => logger.error(withErrors(fields), message),
    child: (fields) => wrap(logger.child(fields)),
  };
}

/** Errors have no enumerable properties, and would be logged as `{}`. */
function withErrors(fields: LogFields | undefined): LogFields {
  if (!fields) return {};
  const entries = Object.entries(fields);
  if (!entries.some(([, value]) => value instanceof Error)) return fields;
  return Object.fromEntries(entries.map(([name, value]) => [name, value instanceof Error ? describe(value) : value]));
}

function describe(error: Error): LogFields {
  const { message, name, stack, cause } = error;
  const reason = 'reason' in error ? { reason: error.reason } : {};
  return { name, ...reason, message, stack, ...(cause instanceof Error ? { cause: describe(cause) } : {}) };
}

/** Turns pino's JSON lines into `12:00:00.000 info  message  key=value`. */
function textLines(target: DestinationStream): DestinationStream {
  return new Writable({
    decodeStrings: false,
    write(line: string | Buffer, _encoding, callback) {
      target.write(textLine(line.toString()));
      callback();
    },
  });
}

function textLine(json: string): string {
  const { time, level, msg, ...rest } = JSON.parse(json) as Record<string, unknown>;
  const fields = Object.entries(rest).map(
    ([name, value]) => `${name}=${typeof value === 'string' && !/[\s"=]/.test(value) ? value : JSON.stringify(value)}`,
  );
  const clock = typeof time === 'string' ? time.slice(11, 23) : '';
  const head = `${clock} ${(typeof level === 'string' ? level : '').padEnd(5)} ${typeof msg === 'string' ? msg : ''}`;
  return `${[head, ...fields].join('  ')}\n`;
}

/** A full non-blocking pipe is retried at this interval. */
const busyWaitMs = 10;
const busyWaitsMax = 100;

/**
 * Writes log lines synchronously to a file descriptor. A line that cannot be written is dropped: a full disk under the
 * log, or a reader that is gone, must not end the node.
 */
class DescriptorLines {
  readonly #fd: number;
  readonly #onDropped: (lines: number) => void;
  #dropped = 0;
  /** The last line was written in part. */
  #isTorn = false;

  /** @param onDropped gets the number of dropped lines once writes succeed again */
  constructor(fd: number, onDropped: (lines: number) => void) {
    this.#fd = fd;
    this.#onDropped = onDropped;
  }

  write(line: string): void {
    const bytes = Buffer.from(this.#isTorn ? `\n${line}` : line);
    const writtenBytes = this.#writeBytes(bytes);
    if (writtenBytes < bytes.length) {
      this.#isTorn ||= writtenBytes > 0;
      this.#dropped += 1;
      return;
    }
    this.#isTorn = false;
    if (this.#dropped === 0) return;
    const lines = this.#dropped;
    this.#dropped = 0;
    this.#onDropped(lines);
  }

  /** Returns the number of bytes written. */
  #writeBytes(bytes: Buffer): number {
    let written = 0;
    let waits = 0;
    while (written < bytes.length) {
      try {
        written += writeSync(this.#fd, bytes, written);
      } catch (error) {
        // Once a line was dropped, later lines do not wait for the stalled reader.
        const mayWait = this.#dropped === 0 && waits < busyWaitsMax;
        if (!mayWait || (error as NodeJS.ErrnoException).code !== 'EAGAIN') break;
        waits += 1;
        Atomics.wait(new Int32Array(new SharedArrayBuffer(4)), 0, 0, busyWaitMs);
      }
    }
    return written;
  }
}
