/** Reports disks that will be full soon. */
import { formatBytes, formatDuration } from '../../../lib/base/format.js';
import type { Node } from '../../../lib/proto/generated/logboom/v1/cluster.js';
import { finding, type Finding } from './finding.js';

const soonMs = 24 * 60 * 60_000;
/** A burst of two minutes says nothing about tomorrow, so a trend is trusted for this many times as long as it has lasted. */
const trustFactor = 30;

export const freeSpaceAction =
  'Enlarge the disk, or move other programs’ files off it; neither needs a restart. If you can do without some records, shorten a ' +
  'retention (`logboom topic update NAME --retention-bytes SIZE`) or delete a topic (`logboom topic delete NAME`): both act on every node.';

export function diskFindings(nodes: readonly Node[]): Finding[] {
  return nodes.flatMap(({ id, name, diskForecast, problem }) => {
    if (diskForecast === undefined || problem?.code === 'DISK_FULL') return [];
    const { fillBytesPerSecond, fullInMs, observedMs } = diskForecast;
    if (fullInMs > Math.min(soonMs, trustFactor * observedMs)) return [];
    return finding({
      code: 'DISK_FILLING',
      severity: 'degraded',
      what: `node ${id} (${name}): its disk fills by ${formatBytes(fillBytesPerSecond)}/s, and will be full in about ${formatDuration(fullInMs)}`,
      action: `\`logboom status\` shows which topics and sources grow fastest: stop or limit the sender. ${freeSpaceAction}`,
      nodes: [id],
      details: { full_in_ms: `${fullInMs}`, fill_bytes_per_second: `${fillBytesPerSecond}` },
    });
  });
}
