/**
 * What a process and the writer of its log file tell each other. The writer gets its options as one argument, in JSON, and the
 * lines on standard input.
 */

export interface LogFileOptions {
  /** Absolute. May contain `{name}`. */
  readonly file: string;
  /** The name of the node or agent. */
  readonly name: string;
  readonly fileBytes: number;
  readonly fileAgeMs: number;
  readonly totalBytes: number;
}

/** Each is one line of JSON on the writer's descriptor `answerFd`. */
export type WriterAnswer =
  | { readonly type: 'written'; readonly lines: number }
  | { readonly type: 'failing'; readonly cause: string }
  | { readonly type: 'taken'; readonly owner: string; readonly file: string };

export const answerFd = 3;
/** The file of fatal-report.ts. */
export const reportFd = 4;

/** The last line of a process that ends by its own code. */
export const farewell = '\n';

/** A line as the logger writes it, for where there is no logger. */
export function errorLine(msg: string, fields: object): string {
  return `${JSON.stringify({ level: 'error', time: new Date().toISOString(), ...fields, msg })}\n`;
}
