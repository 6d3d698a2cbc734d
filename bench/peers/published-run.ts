/** What `--published` measures, and so what the docs show. It takes less than an hour on two cores. */
import type { SystemName } from './systems/system.js';

export const publishedSystems: readonly SystemName[] = [
  'logboom',
  'logboom-release',
  'jetstream-batch-sync',
  'kafka-sync',
  'kafka',
];

export const publishedWorkloads: readonly string[] = [
  'append-100b-one',
  'append-100b-text',
  'append-1k-text',
  'append-4k-text',
  'append-64k-random',
  'read-text',
  'streams-1000',
  'failover',
];
