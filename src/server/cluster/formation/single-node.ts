/** Upgrades a pre-cluster data directory (layout 1 of node.json) to that of a single-node cluster. */
import { writeIdentity } from '../common/data-directory.js';
import { hasFormationRecord, writeFormationRecord } from '../common/formation-record.js';
import type { Environment } from '../../../lib/base/ports/environment.js';
import type { NodeDescription } from '../../../core/metadata/index.js';
import type { DataDirectory } from '../common/data-directory.js';

/**
 * Keeps the cluster id and the replicas. cluster.json is written before node.json is rewritten, so after a crash in
 * between, the next start finds both and continues. Builds without clustering reject the directory only after the
 * rewrite.
 */
export async function adoptSingleNode(
  environment: Pick<Environment, 'disk' | 'random' | 'clock' | 'crc32'>,
  { path, identity }: Pick<DataDirectory, 'path' | 'identity'>,
  self: NodeDescription,
  replicationFactor: number,
): Promise<void> {
  const { clusterId, partitionCount, createdUnixMs } = identity;
  if (clusterId === undefined) return;
  if (!(await hasFormationRecord(environment, path))) {
    await writeFormationRecord(environment, path, {
      clusterId,
      formedUnixMs: createdUnixMs,
      partitionCount,
      replicationFactor,
      members: [self],
    });
  }
  await writeIdentity(environment, path, identity);
}
