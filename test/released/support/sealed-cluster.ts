/** The cluster of the fixtures `sealed-*`: its settings, its records, and the state that its clients see. */
import type { Erasure, LogboomClient, RecordFields } from '../../../src/client/index.js';
import { fixtureSettings, lineOf, recordsOf, withRepository } from './contents.js';

export interface RecordedSealed {
  /** The result of `readSealed`. */
  readonly state: object;
  readonly finished: Erasure;
  readonly open: Erasure;
  /** The fixture of 0.3.0 has no time: its rules store no progress, and their durations are never reached. */
  readonly writtenUnixMs?: number;
}

export const sealedSettings = (repository: string, webhookUrl: string) => ({
  ...fixtureSettings,
  ...withRepository(repository),
  sealing: { segmentBatches: 2, intervalMs: 50 },
  alerts: { webhookUrls: [webhookUrl] },
});

/** Each of these topics has the same records, in another kind of segment. */
export const sealedTopics = { sealed: {}, unindexed: { indexDisabled: true }, tiered: { localBytes: 1 } } as const;
/** The sealer estimates the number of batches in floating point, which is exact for a power of two. */
export const batchRecords = 8;
/** The last batch is too small for a segment, so it stays in the state store. */
export const batchCount = 7;

/** The release has finished the erasure of one text, and has only hidden the other. */
export const secrets = { finished: 'hunter2', open: 'swordfish' } as const;

export const secretAt = (seq: number): string | undefined =>
  seq % batchRecords === 7
    ? secrets.open
    : seq < 4 * batchRecords && seq % batchRecords === 3
      ? secrets.finished
      : undefined;

export const recordAt = (seq: number) =>
  ({
    value: `level=${seq % 5 === 0 ? 'error' : 'info'} order=${seq} note=${secretAt(seq) ?? 'grüße'}`,
    labels: { host: `web-${seq % 2}` },
    attributes: { trace: `t${seq}` },
    timestampNanos: 1_700_000_000_123_456_789n + BigInt(seq),
  }) satisfies RecordFields;

export const protectedTopics = ['logboom.audit', 'logboom.alerts'] as const;

/** Reads topics, checkpoints, rules and alerts as JSON, without the fields that time, a restore or a new address changes. */
export async function readSealed(client: LogboomClient): Promise<object> {
  const state: Record<string, unknown> = {};
  for (const name of [...Object.keys(sealedTopics), 'limited', 'timed', 'shortened', 'app', ...protectedTopics]) {
    const { shards, ...settings } = await client.topics.get(name);
    const records = (await recordsOf(client, name)).map((record) => lineOf(record) + (record.erased ? ' erased' : ''));
    state[`topic ${name}`] = { ...settings, firstSeq: shards[0]!.firstSeq, records };
  }
  state['checkpoints'] = await client.groups.checkpoints('billing');
  const { groups } = await client.alerts.rules({ withoutAlerts: true });
  state['rules'] = groups.map((group) => ({ ...group, rules: group.rules.map(({ rule, kind }) => ({ rule, kind })) }));
  const { alerts } = await client.alerts.list({ withLines: true });
  state['alerts'] = alerts.toSorted((left, right) => left.rule.localeCompare(right.rule));
  const json = JSON.stringify(state, (key, value: unknown) => (/epoch$|^link$/i.test(key) ? undefined : value));
  return JSON.parse(json) as object;
}
