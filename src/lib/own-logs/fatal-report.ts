/**
 * V8 ends a process that is out of memory without running JavaScript, and says why on standard error only. Before that, Node.js can
 * write a diagnostic report. It goes to a file that the writer of the log has open too.
 */
import { randomUUID } from 'node:crypto';
import { openSync, readSync, unlinkSync } from 'node:fs';
import { tmpdir } from 'node:os';
import path from 'node:path';

/**
 * Returns the descriptor of the report file, or undefined if the user has asked for reports, or no directory can be
 * written.
 */
export function arrangeFatalReport(): number | undefined {
  const { report } = process;
  if (report.reportOnFatalError || report.reportOnSignal || report.reportOnUncaughtException) return undefined;
  // /dev/shm comes first, because the temporary directory may be on the volume of the log.
  for (const directory of ['/dev/shm', tmpdir()]) {
    try {
      const file = path.join(directory, `logboom-${randomUUID()}`);
      const fd = openSync(file, 'wx+', 0o600);
      // A report lists the environment, with its secrets, so it must not outlive the two processes.
      unlinkSync(file);
      // Without excludeNetwork, a report looks up the host name of every socket.
      Object.assign(report, { directory: '/dev/fd', filename: String(fd), excludeNetwork: true });
      report.reportOnFatalError = true;
      return fd;
    } catch {
      continue;
    }
  }
  return undefined;
}

/** Returns an event such as "Allocation failed - JavaScript heap out of memory", or undefined without a report. */
export function fatalEventIn(fd: number): string | undefined {
  const header = Buffer.alloc(1024);
  const bytes = readSync(fd, header, 0, header.length, 0);
  return /"event": ?"([^"]*)"/.exec(header.toString('utf8', 0, bytes))?.[1];
}
