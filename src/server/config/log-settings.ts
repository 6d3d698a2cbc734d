/** The settings of the node's own log. */
import { logFileLimits, rotationInterval, rotationIntervalRule } from '../../lib/own-logs/limits.js';
import { bytes, durationMs, file, flag, oneOf } from './setting-kinds.js';

const fileAgeMs = durationMs({
  ...logFileLimits.fileAgeMs,
  description:
    'Interval at which log.file is rotated, counted from midnight UTC. It must divide a minute, an hour or a day, or be whole days.',
});

export const logSettings = {
  log: {
    level: oneOf(['debug', 'info', 'warn', 'error'], {
      default: 'info',
      synonyms: { trace: 'debug', information: 'info', warning: 'warn', err: 'error' },
      description: "Minimum level of the node's own log messages.",
    }),
    format: oneOf(['json', 'text'], {
      default: 'json',
      description: "Format of the node's own log: one JSON object per line, or human-readable text.",
    }),
    file: file({
      description:
        "File that gets the node's own log as JSON lines, in addition to standard error (docs/operate/own-logs.md). {name} in the path stands for nodeName, so that nodes can share a volume. Missing directories are created.",
    }),
    fileBytes: bytes({
      ...logFileLimits.fileBytes,
      description: 'Maximum size of log.file. It is then rotated and compressed with gzip.',
    }),
    fileAgeMs: {
      ...fileAgeMs,
      schema: fileAgeMs.schema.refine((ageMs) => rotationInterval(ageMs) !== undefined, {
        error: rotationIntervalRule,
      }),
    },
    totalBytes: bytes({
      ...logFileLimits.totalBytes,
      description:
        'Maximum size of log.file and its rotated files together; the oldest are deleted. At least three times log.fileBytes.',
    }),
    topic: flag({
      default: false,
      description: "Also stores the node's own log, without debug messages, in the topic logboom.server.",
    }),
    tokenFile: file({
      description:
        'File with a token that may append to logboom.server. log.topic needs it if security.tokensFile is set.',
    }),
  },
} as const;
