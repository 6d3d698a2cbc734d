/** Compares what a node sees of itself with what its peers report. A trouble that they share makes no node unfit. */
import * as z from 'zod';
import type { UnfitCause } from './fitness.js';

/** A spinning disk under load syncs faster than this. */
export const slowDiskMs = 100;
/** A zone on another continent is usually closer than this. */
export const slowLinkMs = 200;
const slowRatio = 5;

/** A peer leaves out what it cannot tell. */
export const peerReportSchema = z.object({
  /** Why the peer's call to the node's gRPC address failed; empty if it succeeded. */
  pingFailure: z.string().optional(),
  usesRepository: z.boolean().optional(),
  syncMs: z.number().optional(),
  /** The round trip from the peer to the closest third node. */
  roundTripMs: z.number().optional(),
});
export type PeerReport = z.infer<typeof peerReportSchema>;

export interface OwnReport {
  /** Whether the node cannot reach its own address either, or has been found unreachable before. */
  readonly doubtsAddress: boolean;
  /** The problem is empty if the node can use the repository. */
  readonly repositoryProblem: string;
  readonly isRepositoryPinned: boolean;
  readonly syncMs: number;
  /** The round trip to the closest peer. */
  readonly roundTripMs: number;
}

export function compareWithPeers(own: OwnReport, peers: readonly PeerReport[]): UnfitCause[] {
  return [unreachable, withoutRepository, slowDisk, slowLink].flatMap((check) => check(own, peers) ?? []);
}

/** One peer alone proves nothing, because it may be a node that can reach nobody. */
function unreachable({ doubtsAddress }: OwnReport, peers: readonly PeerReport[]): UnfitCause | undefined {
  const pings = peers.flatMap(({ pingFailure }) => pingFailure ?? []);
  const failures = pings.filter((failure) => failure !== '');
  if (2 * failures.length <= pings.length || (failures.length === 1 && !doubtsAddress)) return undefined;
  return { code: 'UNREACHABLE', message: `other nodes cannot forward requests to it (${failures[0]})` };
}

/** While a cluster is given its first repository node by node, the first of them must not get all leaderships. */
function withoutRepository(own: OwnReport, peers: readonly PeerReport[]): UnfitCause | undefined {
  const users = peers.filter(({ usesRepository }) => usesRepository === true).length;
  if (own.repositoryProblem === '' || users < (own.isRepositoryPinned ? 1 : 2)) return undefined;
  return { code: 'REPOSITORY', message: `it cannot use the snapshot repository (${own.repositoryProblem})` };
}

function slowDisk({ syncMs }: OwnReport, peers: readonly PeerReport[]): UnfitCause | undefined {
  const others = peers.flatMap((peer) => peer.syncMs ?? []);
  if (syncMs < slowDiskMs || !isOutlier(syncMs, others)) return undefined;
  return { code: 'SLOW_DISK', message: `its disk is slow (a sync takes ${contrast(syncMs, others)})` };
}

function slowLink({ roundTripMs }: OwnReport, peers: readonly PeerReport[]): UnfitCause | undefined {
  const others = peers.flatMap((peer) => peer.roundTripMs ?? []);
  if (roundTripMs < slowLinkMs || !isOutlier(roundTripMs, others)) return undefined;
  return { code: 'SLOW_LINK', message: `its network is slow (a round trip takes ${contrast(roundTripMs, others)})` };
}

/** One peer that is about as slow acquits the node, because the two may share a busy partition. */
function isOutlier(ownMs: number, others: readonly number[]): boolean {
  return others.length > 0 && others.every((otherMs) => ownMs >= slowRatio * otherMs);
}

function contrast(ownMs: number, others: readonly number[]): string {
  return `${Math.round(ownMs)} ms, and ${Math.ceil(Math.min(...others))} ms on another node`;
}
