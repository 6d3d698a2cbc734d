/** The settings of SQL. */
import { bytes, durationMs, integer } from './setting-kinds.js';
import { gib, mib, minuteMs } from './setting-units.js';

export const sqlSettings = {
  sql: {
    timeoutMs: durationMs({
      default: 5 * minuteMs,
      min: 100,
      max: 24 * 60 * minuteMs,
      description:
        'Timeout for a SQL statement, including time in the queue and time for the client to read the result.',
    }),
    memoryBytes: bytes({
      default: gib,
      min: 256 * mib,
      max: 1024 * gib,
      description:
        'Resident memory limit of the child process that runs a SQL statement. Above it, that process is killed.',
    }),
    threads: integer({
      default: 2,
      min: 1,
      max: 256,
      description: 'Number of DuckDB threads per SQL statement. The default grows with the cores, up to 4.',
    }),
    concurrent: integer({
      default: 4,
      min: 1,
      max: 256,
      description:
        'Maximum number of concurrent SQL statements on the node, each in its own process. Further statements are queued.',
    }),
    waiting: integer({
      default: 64,
      min: 0,
      max: 100_000,
      description: 'Maximum number of queued SQL statements. Further statements are rejected.',
    }),
  },
} as const;
