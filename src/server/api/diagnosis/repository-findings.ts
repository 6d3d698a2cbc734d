/** Reports the problems that nodes have found in checking the snapshot repository, whether or not a snapshot is due. */
import type { Cause, Node } from '../../../lib/proto/generated/logboom/v1/cluster.js';
import { finding, type Finding } from './finding.js';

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
          'Fix the cause; see docs/operate/object-storage.md. Nodes retry automatically. Snapshots and trimming wait until then.',
        nodes,
        details: { cause: message },
      });
    case 'OTHER_CLUSTERS':
    case 'EMPTY_BESIDE_OTHERS':
      return finding({
        code: 'REPOSITORY_SHARED',
        severity: 'note',
        what: `${message}: ${details['clusters'] ?? ''}`,
        action:
          'If you meant to restore one, stop the nodes and see "All nodes are lost" in docs/operate/recovery.md. ' +
          'Otherwise do nothing: clusters can share a repository.',
        nodes,
        details,
      });
    default:
      return undefined;
  }
}
