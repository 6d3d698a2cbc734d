/**
 * The process that writes a log file. It holds every line until it is in the file; its parent limits how many that are. It outlives
 * a parent that is killed, to write the last lines.
 */
import { fstatSync, watch } from 'node:fs';
import { Socket } from 'node:net';
import { setTimeout as sleep } from 'node:timers/promises';
import { fatalEventIn } from './fatal-report.js';
import { findOwnFile } from './file-owner.js';
import { lineBytesMax } from './limits.js';
import { RotatingFile } from './rotating-file.js';
import { answerFd, errorLine, farewell, reportFd } from './writer-protocol.js';
import type { OwnLogFileOptions, WriterResponse } from './writer-protocol.js';

const retryMs = 500;
/** How long the lines of a parent that has ended wait for the volume. */
const orphanMs = 60_000;

const options = JSON.parse(process.argv[2] ?? '') as OwnLogFileOptions;
const hasReport = process.argv[3] === 'report' && fstatSync(reportFd).isFile();
const answers = new Socket({ fd: answerFd, readable: false }).on('error', () => {});
const lines: string[] = [];
let unfinished = '';
let isEndExplained = false;
let hasEnded = false;
let wake = (): void => {};

function answer(message: WriterResponse): void {
  if (answers.writable) answers.write(`${JSON.stringify(message)}\n`);
}

function receive(text: string): void {
  const parts = (unfinished + text).split('\n');
  unfinished = parts.pop() ?? '';
  for (const part of parts) {
    if (`${part}\n` === farewell) isEndExplained = true;
    else lines.push(`${part}\n`);
  }
  wake();
}

function explainEnd(): void {
  if (isEndExplained) return;
  const cause = hasReport ? fatalEventIn(reportFd) : undefined;
  if (cause === undefined && !hasEnded) return;
  isEndExplained = true;
  const { name } = options;
  lines.push(
    cause === undefined
      ? errorLine('the process ended abruptly: it was killed, or crashed in native code', { name })
      : errorLine('exiting after a fatal Node.js error', { name, cause }),
  );
  wake();
}

async function untilDone<Result>(attempt: () => Promise<Result>): Promise<Result> {
  for (let told = ''; ; await sleep(retryMs)) {
    try {
      return await attempt();
    } catch (error) {
      const cause = (error as Error).message;
      if (cause !== told) answer({ type: 'failing', cause });
      told = cause;
    }
  }
}

/** Dequeues whole lines of at most `lineBytesMax` together. */
function takeLines(): string[] {
  let bytes = 0;
  const over = lines.findIndex((line) => (bytes += Buffer.byteLength(line)) > lineBytesMax);
  return lines.splice(0, over < 0 ? lines.length : Math.max(1, over));
}

async function writeLines(): Promise<void> {
  const own = await untilDone(() => findOwnFile(options));
  if (own.owner !== undefined) answer({ type: 'taken', owner: own.owner, file: own.file });
  const file = new RotatingFile({ ...options, file: own.file }, () => wake());
  const write = async (text: string): Promise<void> => {
    for (let rest = Buffer.from(text); rest.length > 0;) rest = rest.subarray(await untilDone(() => file.write(rest)));
  };
  if (await untilDone(() => file.endsInMidLine())) await write('\n');
  while (!hasEnded || lines.length > 0) {
    const taken = takeLines();
    if (taken.length === 0) await new Promise<void>((resolve) => (wake = resolve));
    else await write(taken.join('')).then(() => answer({ type: 'written', lines: taken.length }));
    await file.tidy().catch((error: Error) => answer({ type: 'failing', cause: error.message }));
  }
}

// A terminal or a service manager signals all processes at once, and the parent has yet to log how it stops.
for (const signal of ['SIGINT', 'SIGTERM', 'SIGHUP']) process.on(signal, () => {});
process.stdin
  .setEncoding('utf8')
  .on('data', receive)
  .on('error', () => {})
  .on('close', () => {
    hasEnded = true;
    explainEnd();
    wake();
    // process.exit() would wait for a thread that hangs on the volume.
    setTimeout(() => process.kill(process.pid, 'SIGKILL'), orphanMs);
  });
try {
  // In a container this process ends with its parent, so it must see the report while the parent still writes it.
  // The parent's last lines may wait in the pipe in the same turn of the event loop, and they come first.
  if (hasReport) watch(`/dev/fd/${reportFd}`, () => setImmediate(explainEnd)).on('error', () => {});
} catch {
  // The report is then read when the parent has ended.
}
await writeLines();
process.exit(0);
