/**
 * Defines the messages between a process and the writer of its log file. The writer gets its options as one argument,
 * in JSON, and the lines on standard input.
 */

export interface OwnLogFileOptions {
  /** An absolute path, which may contain `{name}`. */
  readonly file: string;
  /** The name of the node or agent. */
  readonly name: string;
  readonly fileBytes: number;
  readonly fileAgeMs: number;
  readonly totalBytes: number;
}

/** Each response is one line of JSON on the writer's descriptor `answerFd`. */
export type WriterResponse =
  | { readonly type: 'written'; readonly lines: number }
  | { readonly type: 'failing'; readonly cause: string }
  | { readonly type: 'taken'; readonly owner: string; readonly file: string };

export const answerFd = 3;
/** The writer's descriptor for the report file of fatal-report.ts. */
export const reportFd = 4;

/** The last line that a process sends, unless it is killed or crashes. */
export const farewell = '\n';

/** Formats an error line as the logger would, for code that has no logger. */
export function errorLine(msg: string, fields: object): string {
  return `${JSON.stringify({ level: 'error', time: new Date().toISOString(), ...fields, msg })}\n`;
}
