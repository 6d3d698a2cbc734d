/** The settings of SQL. Part of the table in settings.ts. */
import { bytes, durationMs, integer } from './setting-kinds.js';

const mib = 2 ** 20;
const gib = 2 ** 30;
const minuteMs = 60_000;

export const sqlSettings = {
  sql: {
    timeoutMs: durationMs({
      default: 5 * minuteMs,
      min: 100,
      max: 24 * 60 * minuteMs,
      description: 'How long a SQL statement may take, including its wait for a turn and for the caller to read.',
    }),
    memoryBytes: bytes({
      default: gib,
      min: 256 * mib,
      max: 1024 * gib,
      description: 'Resident memory of the process that runs one SQL statement. Past it the process is ended.',
    }),
    threads: integer({ default: 2, min: 1, max: 256, description: 'Threads of DuckDB for one SQL statement.' }),
    concurrent: integer({
      default: 4,
      min: 1,
      max: 256,
      description: 'SQL statements that the node runs at a time, each in a process of its own. Further ones wait.',
    }),
    waiting: integer({
      default: 64,
      min: 0,
      max: 100_000,
      description: 'SQL statements that may wait for their turn. Further ones are refused.',
    }),
  },
} as const;
