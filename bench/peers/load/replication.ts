import { fetchMetrics } from '../../../test/integration/support/metrics.js';

/** What Logboom's nodes have counted since their start. */
export type Replication = Record<'appends' | 'messages' | 'linkBytes', number>;

export async function readReplication(metricsPorts: readonly number[]): Promise<Replication> {
  const pages = await Promise.all(metricsPorts.map((port) => fetchMetrics(port)));
  const sum = (name: string): number => pages.reduce((total, page) => total + page.sum(name), 0);
  return {
    appends: sum('logboom_append_seconds_count'),
    messages: sum('logboom_link_sent_messages_total'),
    linkBytes: sum('logboom_link_sent_bytes_total'),
  };
}

/** Returns no figures for a system that counts no appends. */
export function replicationCosts(before: Replication, after: Replication, bytes: number): Record<string, number> {
  const appends = after.appends - before.appends;
  if (appends === 0) return {};
  return {
    raftMessagesPerAppend: (after.messages - before.messages) / appends,
    linkBytesPerByte: (after.linkBytes - before.linkBytes) / bytes,
  };
}
