/** What `--published` measures, and so what the docs show. It takes less than an hour on two cores. */
import type { SystemName } from './systems/system.js';

const outages = ['failover', 'restart'];

export const publishedWorkloads: readonly string[] = [
  'append-100b-one',
  'append-100b-text',
  'append-1k-text',
  'append-4k-text',
  'append-64k-random',
  'read-text',
  'streams-1000',
  ...outages,
];

/** Each system with its workloads. etcd is the best peer after a kill, and far behind in the rest. */
export const publishedRun: ReadonlyMap<SystemName, readonly string[]> = new Map([
  ['logboom', publishedWorkloads],
  // Kafka builds no index, so this system does the same work as Kafka.
  ['logboom-no-index', ['append-1k-text', 'append-4k-text']],
  ['jetstream-batch-sync', publishedWorkloads],
  ['etcd', outages],
  ['kafka-sync', publishedWorkloads],
  ['kafka', publishedWorkloads],
]);

export const publishedSystems: readonly SystemName[] = [...publishedRun.keys()];
