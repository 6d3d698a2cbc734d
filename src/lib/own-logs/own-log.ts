/** The log of a node or an agent: standard error, and optionally a file and a topic (docs/operate/own-logs.md). */
import path from 'node:path';
import { makeLogger, type LoggerOptions } from '../platform/pino-logger.js';
import { lineBytesMax, logFileLimits } from './limits.js';
import { LineQueue } from './line-queue.js';
import { OwnLogFile } from './log-file.js';
import { LogTopic } from './log-topic.js';
import type { Logger } from '../base/ports/logger.js';

export interface OwnLogSettings extends Pick<LoggerOptions, 'level' | 'format'> {
  /** An empty path disables the log file. */
  readonly file?: string;
  readonly fileBytes?: number;
  readonly fileAgeMs?: number;
  readonly totalBytes?: number;
  readonly topic?: boolean;
}

type Destination = 'file' | 'topic';

export class OwnLog {
  readonly logger: Logger;
  /** The caller starts the topic once it can append. */
  readonly topic: LogTopic | undefined;
  /** The number of lines dropped so far, for each configured destination. */
  readonly dropped = new Map<Destination, number>();
  onDrop: (destination: Destination) => void = () => {};
  readonly #file: OwnLogFile | undefined;
  readonly #fileOnly: Logger;
  readonly #notices: Logger;

  /** @param name of the node or agent */
  constructor(settings: OwnLogSettings, name: string, standardError?: { write(line: string): void }) {
    const { level, format, file = '' } = settings;
    const toFile = (line: string): void => this.#file?.write(cut(line));
    const toBoth = (line: string): void => {
      toFile(line);
      this.topic?.write(cut(line));
    };
    this.logger = makeLogger({ level, format, copy: toBoth }, standardError);
    // This logger ignores the configured level, because a gap must always be reported.
    this.#notices = makeLogger({ level: 'warn', format, copy: toBoth }, standardError).child({ name });
    this.#fileOnly = makeLogger({ level, format: 'json' }, { write: toFile }).child({ name });
    if (settings.topic) {
      const logger = makeLogger({ level: 'warn', format, copy: toFile }, standardError).child({ name });
      this.topic = new LogTopic(this.#queue('topic'), logger);
    }
    if (file === '') return;
    const options = {
      file: path.resolve(file),
      name,
      fileBytes: settings.fileBytes ?? logFileLimits.fileBytes.default,
      fileAgeMs: settings.fileAgeMs ?? logFileLimits.fileAgeMs.default,
      totalBytes: settings.totalBytes ?? logFileLimits.totalBytes.default,
    };
    this.#file = new OwnLogFile(options, this.#queue('file'), this.#notices);
    this.#file.start();
    process.on('uncaughtExceptionMonitor', this.#onUncaught).on('exit', this.#onExit);
  }

  /** Logs the error that ends the command, to the file only. The command itself prints it on standard error. */
  failed(error: unknown): void {
    this.#fileOnly.error('exiting after an error', { error });
  }

  /** Blocks for up to two seconds, until the file has the last lines. */
  close(): void {
    process.off('uncaughtExceptionMonitor', this.#onUncaught).off('exit', this.#onExit);
    this.#file?.close();
  }

  readonly #onUncaught = (error: unknown): void => this.#fileOnly.error('exiting after an uncaught error', { error });
  readonly #onExit = (): void => this.close();

  #queue(destination: Destination): LineQueue {
    this.dropped.set(destination, 0);
    return new LineQueue({
      onDrop: (isFirst) => {
        this.dropped.set(destination, (this.dropped.get(destination) ?? 0) + 1);
        this.onDrop(destination);
        if (isFirst)
          this.#notices.warn('a destination of the log does not keep up; lines are dropped', { destination });
      },
      onGap: (gap) => this.#notices.warn('log lines were dropped', { destination, ...gap }),
    });
  }
}

/** Returns the line, or a shorter one that is still JSON and has the same level and time. */
function cut(line: string): string {
  const bytes = Buffer.byteLength(line);
  if (bytes <= lineBytesMax) return line;
  const { level, time, msg } = JSON.parse(line) as Record<string, unknown>;
  // A character takes up to six bytes in JSON.
  const beginning = line.slice(0, lineBytesMax / 8);
  return `${JSON.stringify({ level, time, cutFromBytes: bytes, beginning, msg: String(msg).slice(0, 500) })}\n`;
}
