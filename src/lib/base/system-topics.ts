/** The topics in which Logboom records its own logs, losses, alerts and audit, with the settings that they are created with. */
import {
  agentLogTopic,
  alertTopic,
  auditTopic,
  ledgerTopic,
  readAuditTopic,
  sampleTopic,
  serverLogTopic,
} from './shards.js';

/** Losses are investigated long after the logs were written, and a flood of parse failures must not fill the disk. */
const ledger = { shards: 1, retentionAgeMs: 90 * 86_400_000, retentionBytes: 2 ** 30 };
const ownLog = { shards: 1, retentionAgeMs: 14 * 86_400_000, retentionBytes: 2 ** 28 };
export const systemTopics = new Map([
  [ledgerTopic, ledger],
  [alertTopic, { shards: 1, retentionAgeMs: 90 * 86_400_000, retentionBytes: 2 ** 28 }],
  [auditTopic, { shards: 1, retentionAgeMs: 400 * 86_400_000, retentionBytes: 2 ** 30 }],
  [readAuditTopic, { shards: 1, retentionAgeMs: 400 * 86_400_000, retentionBytes: 2 ** 30 }],
  [sampleTopic, { shards: 1, retentionAgeMs: 86_400_000, retentionBytes: 2 ** 30 }],
  [serverLogTopic, ownLog],
  [agentLogTopic, ownLog],
]);
