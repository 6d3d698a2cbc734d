/** Takes the steps of an erasure on a node in this process, one by one. */
import { expect, vi } from 'vitest';
import { encodeCommand, isRewritten, requireStream } from '../../../../src/core/streams/index.js';
import { thirdFeatureLevel } from '../../../../src/lib/base/feature-level.js';
import { Router } from '../../../../src/server/api/common/routing.js';
import type { TestNode } from '../../../support/test-node.js';

export interface Erasure {
  /** Resolves when no segment and no batch of the stream has the records any more. */
  rewritten(): Promise<void>;
}

/** Hides the records. @param seqs ascending */
export async function erase({ node }: TestNode, stream: string, seqs: readonly number[]): Promise<Erasure> {
  const routed = vi.spyOn(Router.prototype, 'replicaOfStream');
  await node.api.call('GetStream', { name: stream }, {});
  const replica = (routed.mock.contexts.at(-1) as Router).replicaOfStream(stream);
  routed.mockRestore();
  const streamId = requireStream(replica.machine, stream).id;
  const command = { type: 'erase-records', streamId, ranges: seqs.flatMap((seq) => [seq, seq + 1]) } as const;
  const stamp = { timeMs: Date.now(), featureLevel: thirdFeatureLevel };
  const { lsn, result } = await replica.propose(encodeCommand(command, stamp));
  expect(result.type).toBe('records-erased');
  return { rewritten: () => expect.poll(() => isRewritten(replica.machine, lsn)).toBe(true) };
}
