/** The settings for deleting expired records, producers and consumer groups. */
import { durationMs, integer } from './setting-kinds.js';
import { dayMs, minuteMs, secondMs } from './setting-units.js';

export const retentionSettings = {
  retention: {
    checkIntervalMs: durationMs({
      default: 10 * secondMs,
      min: 100,
      max: dayMs,
      description: 'Interval between checks for records that retention should delete.',
    }),
    afterRestoreMs: durationMs({
      default: dayMs,
      min: 0,
      max: 365 * dayMs,
      description:
        'How long after a restore retention keeps the restored records, so that lost holds can be set again. It ends earlier for a shard that has received 1 GiB.',
    }),
    diskPercent: integer({
      default: 0,
      min: 0,
      max: 90,
      description:
        "The oldest records are deleted while records take more than this percentage of the disk's size on most replicas. 0 turns that off.",
    }),
    diskMinAgeMs: durationMs({
      default: dayMs,
      min: secondMs,
      max: 3650 * dayMs,
      description: 'Records younger than this are never deleted for retention.diskPercent.',
    }),
  },
  producers: {
    expiryMs: durationMs({
      default: 7 * dayMs,
      min: minuteMs,
      max: 3650 * dayMs,
      description:
        'Idle time after which a producer stops counting against limits.producersPerStream. The server forgets it once retention has also deleted all its records.',
    }),
  },
  groups: {
    expiryMs: durationMs({
      default: 0,
      min: 0,
      max: 3650 * dayMs,
      description:
        'Time without members and commits after which a consumer group is deleted, with its checkpoints and retention holds; 0 keeps groups. Give every node the same value. Needs feature level 3.',
    }),
  },
} as const;
