/** A deliberate bug of the replicas that stream their state, between the server's own code and the network. */
import { asLsn, asNodeId, asPartitionId } from '../../src/lib/base/ids.js';
import {
  decodeOpenResponse,
  decodePeerRequest,
  encodeOpenResponse,
  encodePeerRequest,
  manifestPartBytes,
} from '../../src/core/partition/install/peer-messages.js';
import { encodeManifest, manifestChecksum, parseManifest } from '../../src/core/snapshot/format/manifest.js';
import type { SimulationMutant } from '../mutants/adapter-mutants.js';
import type { Manager } from './surroundings.js';

type Answer = (partitionId: number, from: number, request: Uint8Array) => Promise<Uint8Array>;

const liars = new WeakMap<Manager, Answer>();

export function answerOf(manager: Manager, mutant: SimulationMutant | undefined): Answer {
  const answer: Answer = (partitionId, from, request) =>
    manager.answer(asPartitionId(partitionId), asNodeId(from), request, new AbortController().signal);
  if (mutant !== 'peer-state-of-another-lsn') return answer;
  const liar = liars.get(manager) ?? ofTheNextLsn(answer);
  liars.set(manager, liar);
  return liar;
}

/** Everything fits together, down to the last checksum; only that the state is not that of the LSN which it is said to be of. */
function ofTheNextLsn(answer: Answer): Answer {
  const offers = new Map<string, { readonly id: string; readonly bytes: Uint8Array }>();
  const changed = async (partitionId: number, from: number, id: string): Promise<Uint8Array> => {
    const whole: Uint8Array[] = [];
    for (let offset = 0; ;) {
      const part = await answer(partitionId, from, encodePeerRequest({ type: 'manifest', id, offset }));
      whole.push(part);
      offset += part.length;
      if (part.length < manifestPartBytes) break;
    }
    const manifest = parseManifest('a manifest', Buffer.concat(whole));
    return encodeManifest({ ...manifest, lsn: asLsn(manifest.lsn + 1) });
  };
  return async (partitionId, from, request) => {
    const asked = decodePeerRequest(request);
    if (asked.type === 'open') {
      const offer = decodeOpenResponse(await answer(partitionId, from, request));
      if (offer.type === 'preparing') return encodeOpenResponse(offer);
      const bytes = await changed(partitionId, from, offer.id);
      const id = manifestChecksum(parseManifest('a manifest', bytes));
      offers.set(id, { id: offer.id, bytes });
      return encodeOpenResponse({ ...offer, id, lsn: asLsn(offer.lsn + 1), manifestBytes: bytes.length });
    }
    const offer = offers.get(asked.id);
    if (offer === undefined) return answer(partitionId, from, request);
    if (asked.type === 'manifest') return offer.bytes.subarray(asked.offset, asked.offset + manifestPartBytes);
    return answer(partitionId, from, encodePeerRequest({ ...asked, id: offer.id }));
  };
}
