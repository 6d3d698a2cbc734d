/** Compares the tokens files of the nodes with each other, and with the cluster's tokens. */
import { ifInTime } from '../../lib/async/if-in-time.js';
import type { NodeId } from '../../lib/base/ids.js';
import { finding, type FetchFindings, type Finding, type NodeServiceParts } from '../../server/api/index.js';
import type { TokenAuthenticator } from '../../server/auth/authenticator.js';
import { digestOf } from '../../server/auth/token-table.js';
import { byName, type AccessView } from './common/table.js';

/** The answer is the digest of the tokens in effect, and a byte that is 1 while the node refuses its file. */
const call = 'tokens-file-digest';
const digestBytes = 32;
const timeoutMs = 500;

/** @param authenticator is undefined while tokens are off */
export function serveFileFindings(
  { environment: { clock }, cluster, nodeId }: NodeServiceParts & { readonly nodeId: NodeId },
  authenticator: Pick<TokenAuthenticator, 'fileTokens' | 'isFileRefused'> | undefined,
  view: () => AccessView,
): FetchFindings {
  const ownAnswer = (): Promise<Uint8Array> => {
    // Comments and the order of the tokens make no difference.
    const digest = digestOf(JSON.stringify([...(authenticator?.fileTokens.entries ?? [])].sort(byName)));
    return Promise.resolve(Uint8Array.of(...digest, authenticator?.isFileRefused === true ? 1 : 0));
  };
  cluster.peers.handle(call, { kind: 'unary', access: 'members', requestBytesMax: 64, handle: ownAnswer });
  return async ({ signal, deadlineUnixMs }) => {
    const own = authenticator?.fileTokens;
    if (own === undefined) return [];
    const ms = Math.min(timeoutMs, Math.max(0, deadlineUnixMs - clock.wallMs()) / 2);
    const ids = [nodeId, ...cluster.nodes.known.map(({ id }) => id)].sort((one, other) => one - other);
    // A node that does not answer has another finding, or is of an earlier release.
    const ask = async (id: NodeId): Promise<Buffer> =>
      Buffer.from(await (id === nodeId ? ownAnswer() : cluster.peers.call(id, call, new Uint8Array())));
    const answers = await Promise.all(ids.map((id) => ifInTime(clock, { ms, signal }, () => ask(id))));
    const digests = answers.map((answer) => answer?.toString('hex', 0, digestBytes));
    const refusing = ids.filter((_, index) => answers[index]?.[digestBytes] === 1);
    const versions = [...new Set(digests)].filter((digest) => digest !== undefined);
    const groups = versions.map((digest) => ids.filter((_, index) => digests[index] === digest));
    const shared = view()
      .all('token')
      .filter(({ name }) => own.named(name) !== undefined);
    return [
      ...(refusing.length > 0 ? [fileRefused(refusing)] : []),
      ...(groups.length > 1 ? [filesDiffer(groups)] : []),
      ...shared.slice(0, 10).map(({ name }) => nameShared(name)),
    ];
  };
}

const nodesText = (ids: readonly NodeId[]): string => `${ids.length === 1 ? 'node' : 'nodes'} ${ids.join(', ')}`;

/** The finding leaves out the cause, which may quote the file. */
const fileRefused = (nodes: readonly NodeId[]): Finding =>
  finding({
    code: 'TOKEN_FILE_REFUSED',
    severity: 'degraded',
    what: `the tokens file of ${nodesText(nodes)} is invalid or unreadable, so the previous tokens still work`,
    action: 'Correct the file before the node restarts. Its log gives the cause, as does `logboom token list FILE`.',
    nodes,
  });

function filesDiffer(groups: readonly (readonly NodeId[])[]): Finding {
  const where = groups.map((ids) => `one on ${nodesText(ids)}`).join('; ');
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
