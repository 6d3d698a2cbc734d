/** The defaults for topics that are created without settings of their own. */
import { topicShardsMax } from '../../lib/base/shards.js';
import { dayMs } from '../../lib/base/units.js';
import { bytes, durationMs, flagOrAuto, integer, oneOf } from './setting-kinds.js';

export const newTopicSettings = {
  newTopics: {
    right: oneOf(['append', 'admin'], {
      default: 'admin',
      description:
        'Permission that a sender or agent needs on a missing topic for the topic to be created automatically.',
    }),
    shards: integer({
      default: 1,
      min: 1,
      max: topicShardsMax,
      description: 'Number of shards for a topic that is created automatically.',
    }),
    maxShards: integer({
      default: 0,
      min: 0,
      max: topicShardsMax,
      description:
        'Number of shards up to which a busy topic grows by itself, if it was created automatically; 0 means that none grows (docs/overview/topics.md).',
    }),
    retentionAgeMs: durationMs({
      default: 0,
      min: 0,
      max: 36_500 * dayMs,
      description: 'Retention by age for a topic that is created automatically; 0 means no limit.',
    }),
    retentionBytes: bytes({
      default: 0,
      min: 0,
      max: 2 ** 50,
      description: 'Retention by size, per shard, for a topic that is created automatically; 0 means no limit.',
    }),
    retentionForAll: flagOrAuto({
      default: false,
      description:
        'Also gives newTopics.retentionAgeMs and newTopics.retentionBytes to a topic that is created by hand, if its creator names neither limit; auto means only in a cluster that was formed with auto, and so in no restored one (docs/overview/topics.md).',
    }),
    deleteEmptyAfterMs: durationMs({
      default: 0,
      min: 0,
      max: 36_500 * dayMs,
      description:
        'A topic that was created automatically is deleted when it has been empty for this long; 0 means never (docs/overview/topics.md).',
    }),
    localAgeMs: durationMs({
      default: 0,
      min: 0,
      max: 36_500 * dayMs,
      description:
        'Age at which history leaves the disks for the snapshot repository, for every new topic that names none; 0 means no limit (docs/operate/tiering.md).',
    }),
    localBytes: bytes({
      default: 0,
      min: 0,
      max: 2 ** 50,
      description:
        'Size on a disk, per shard, above which history leaves it for the snapshot repository, for every new topic that names none; 0 means no limit.',
    }),
  },
} as const;
