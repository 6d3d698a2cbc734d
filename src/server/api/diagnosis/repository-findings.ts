/** Reports the problems that nodes have found in checking the snapshot repository, whether or not a snapshot is due. */
import type { Cause, Node } from '../../../lib/proto/generated/logboom/v1/cluster.js';
import { finding, type Finding } from './finding.js';

const meanwhile = 'Until then appends go on, but no log is trimmed and no history leaves the disks.';

/** Nodes with the same problem share one finding. */
export function repositoryFindings(nodes: readonly Node[]): Finding[] {
  const hasStreams = nodes.some(({ streamCount }) => streamCount > 0);
  return nodes.flatMap((node) => {
    const problem = node.repositoryProblem;
    if (problem === undefined || (problem.code === 'EMPTY_BESIDE_OTHERS' && hasStreams)) return [];
    const alike = nodes.filter(({ repositoryProblem }) => repositoryProblem?.message === problem.message);
    return alike[0] === node ? (findingOf(problem, alike) ?? []) : [];
  });
}

function findingOf({ code, message, details }: Cause, reporters: readonly Node[]): Finding | undefined {
  const nodes = reporters.map(({ id }) => id);
  switch (code) {
    case 'UNUSABLE':
      return finding({
        code: 'REPOSITORY_UNUSABLE',
        severity: 'degraded',
        what: `${reporters.map(({ name }) => name).join(', ')} cannot use the snapshot repository: ${message}`,
        action:
          'Fix the cause; see docs/operate/object-storage.md. Nodes retry automatically. Until then, these nodes take no snapshots, and trimming may wait.' +
          (details['readable'] === 'true'
            ? ''
            : ' Reads of tiered history may fail, and the lag of a group that is there may show too high.'),
        nodes,
        details: { cause: message },
      });
    case 'MISMATCH':
      return finding({
        code: 'REPOSITORY_MISMATCH',
        severity: 'degraded',
        what: `${reporters.map(({ name }) => name).join(', ')}: ${message}`,
        action:
          'Mount the cluster’s repository, or correct snapshots.repository. Once all nodes see a new one, run `logboom snapshot ' +
          `create --all\` if it is a copy, or \`logboom snapshot adopt-repository\` if the old one is lost. ${meanwhile}`,
        nodes,
        details: { cause: message },
      });
    case 'PRIVATE':
      return finding({
        code: 'REPOSITORY_MISMATCH',
        severity: 'degraded',
        what: message,
        action:
          'Set snapshots.repository on every node to the same storage. Local directories on different machines are not, even with ' +
          `the same path. ${meanwhile}`,
        nodes,
        details: { cause: message },
      });
    case 'OTHER_HISTORY':
      return finding({
        code: 'HISTORY_DIVERGED',
        severity: 'degraded',
        what: message,
        action:
          'Stop the copy that you do not want. To keep this one, run `logboom snapshot fork` soon, because the other may delete ' +
          `objects that it needs after snapshots.collectGraceMs. It takes no snapshots now. ${meanwhile}`,
        nodes,
        details: { cause: message },
      });
    case 'HISTORIES_LEFT':
      return finding({
        code: 'HISTORY_LEFT',
        severity: 'note',
        what: `${message}: ${details['histories'] ?? ''}`,
        action:
          'This cluster neither collects nor erases anything there. Check that `logboom snapshot create --all` succeeds and that no segment is lost. Then delete each ' +
          'of these prefixes that no other copy uses and that you will not restore.',
        nodes,
        details,
      });
    case 'OTHER_CLUSTERS':
    case 'EMPTY_BESIDE_OTHERS':
      return finding({
        code: 'REPOSITORY_SHARED',
        severity: 'note',
        what: `${message}: ${details['clusters'] ?? ''}`,
        action:
          'If you meant to restore one, stop the nodes and see "All nodes are lost" in docs/operate/restore.md. ' +
          'Otherwise do nothing: clusters can share a repository.',
        nodes,
        details,
      });
    default:
      return undefined;
  }
}
