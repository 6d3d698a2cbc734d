/** Compares the tokens files of the nodes with each other, and with the cluster's tokens. */
import { ifInTime } from '../../lib/async/if-in-time.js';
import type { NodeId } from '../../lib/base/ids.js';
import { finding, type Finding } from '../../server/api/diagnosis/finding.js';
import type { FetchFindings, NodeServiceParts } from '../../server/api/node-service.js';
import { digestOf, type TokenTable } from '../../server/auth/token-table.js';
import { byName, type AccessView } from './common/table.js';

const call = 'tokens-file-digest';
const timeoutMs = 500;

/** @param file returns the tokens in effect, or undefined while tokens are off */
export function serveFileFindings(
  { environment: { clock }, cluster, nodeId }: NodeServiceParts & { readonly nodeId: NodeId },
  file: () => TokenTable | undefined,
  view: () => AccessView,
): FetchFindings {
  // Comments and the order of the tokens make no difference.
  const ownDigest = (): Promise<Uint8Array> =>
    Promise.resolve(digestOf(JSON.stringify([...(file()?.entries ?? [])].sort(byName))));
  cluster.peers.handle(call, { kind: 'unary', access: 'members', requestBytesMax: 64, handle: ownDigest });
  return async ({ signal, deadlineUnixMs }) => {
    const own = file();
    if (own === undefined) return [];
    const ms = Math.min(timeoutMs, Math.max(0, deadlineUnixMs - clock.wallMs()) / 2);
    const ids = [nodeId, ...cluster.nodes.known.map(({ id }) => id)].sort((one, other) => one - other);
    // A node that does not answer has another finding, or is of an earlier release.
    const ask = async (id: NodeId): Promise<string> =>
      Buffer.from(await (id === nodeId ? ownDigest() : cluster.peers.call(id, call, new Uint8Array()))).toString('hex');
    const digests = await Promise.all(ids.map((id) => ifInTime(clock, { ms, signal }, () => ask(id))));
    const versions = [...new Set(digests)].filter((digest) => digest !== undefined);
    const groups = versions.map((digest) => ids.filter((_, index) => digests[index] === digest));
    const shared = view()
      .all('token')
      .filter(({ name }) => own.named(name) !== undefined);
    return [
      ...(groups.length > 1 ? [filesDiffer(groups)] : []),
      ...shared.slice(0, 10).map(({ name }) => nameShared(name)),
    ];
  };
}

function filesDiffer(groups: readonly (readonly NodeId[])[]): Finding {
  const where = groups.map((ids) => `one on ${ids.length === 1 ? 'node' : 'nodes'} ${ids.join(', ')}`).join('; ');
  return finding({
    code: 'TOKEN_FILES_DIFFER',
    severity: 'degraded',
    what: `the nodes have different tokens files in effect (${where}), so a removed token may still work`,
    action: 'Put the same file on every node. A node that refuses its file keeps the previous one, and logs why.',
    nodes: groups.flat(),
  });
}

const nameShared = (name: string): Finding =>
  finding({
    code: 'TOKEN_NAME_SHARED',
    severity: 'degraded',
    what: `the tokens file and the cluster both have a token ${name}: they own the same rules, which read only what both may read`,
    action: `Rename it in the file, or run \`logboom token revoke ${name}\`.`,
    details: { token: name },
  });
