/** Tells the findings that blame a node from their consequences, so that the odd node is named first. */
import type * as messages from '../../../lib/proto/generated/logboom/v1/cluster.js';
import { worstFirst, type Finding, type FindingCode } from './finding.js';

/** The `nodes` of these findings are at fault. Each code comes before those that it can bring about. */
const causeCodes: readonly string[] = [
  'DISK_ROLLED_BACK',
  'NODE_AWAITS_REPLACEMENT',
  'CLOCKS_DIFFER',
  'CERTIFICATE_USAGE_MISSING',
  'NODE_REFUSES_APPENDS',
  'NODE_UNREACHABLE',
  'PEER_DISCONNECTED',
  'REPOSITORY_MISMATCH',
  'REPOSITORY_UNUSABLE',
  'NODE_UNFIT',
  'TIERING_WITHOUT_REPOSITORY',
  'DIVERGED_STATE_KEPT',
  'REPLICA_CORRUPT',
  'REPLICA_DIVERGED',
  'REPLICA_FAULT',
  'SEGMENT_MISSING',
  'TOKEN_FILE_REFUSED',
  'REPLICA_BOOTSTRAPPING',
  'REPLICA_LAGGING',
  'SETTINGS_DIFFER',
  'DISK_SHARE_EXCEEDED',
  'DISK_FILLING',
] satisfies FindingCode[];

/**
 * Returns the findings that single out some nodes, the root cause first. A problem that every node has singles out
 * none.
 */
export function causesOf<Found extends messages.Finding>(findings: readonly Found[], nodeCount: number): Found[] {
  return causeCodes.flatMap((code) => {
    const alike = findings.filter((found) => found.code === code && found.severity !== 'note');
    const blamed = new Set(alike.flatMap(({ nodes }) => nodes));
    return blamed.size > 0 && blamed.size < nodeCount ? alike : [];
  });
}

/** People read the findings in this order. */
export function causesFirst<Found extends messages.Finding>(findings: readonly Found[], nodeCount: number): Found[] {
  return [...new Set([...causesOf(findings, nodeCount), ...findings])];
}

/** Programs rely on the worst finding being the first, so in a response the causes lead only within each severity. */
export function inResponseOrder(findings: readonly Finding[], nodeCount: number): Finding[] {
  return causesFirst(findings, nodeCount).toSorted(worstFirst);
}
