/** The call with which a node that belongs to no cluster asks to join. */
import * as z from 'zod';
import { formationRecordSchema, nodeDescriptionSchema } from '../common/formation-record.js';
import type { NodeDescription } from '../../../core/metadata/index.js';
import { decodeBody, encodeBody } from '../formation/formation-call.js';

export const joinMethod = 'join-cluster';
/** The same request, forwarded by a member to the metadata leader. */
export const joinForwardedMethod = 'join-forwarded';

export const joinRequestBytesMax = 16 * 1024;

/**
 * Why an unknown node may be trusted. `shared`: it has a credential that only nodes have, or the peer port is open to
 * anyone who reaches it. `certificate`: the CA for peer connections vouches for its host name. Other programs may have
 * such a certificate too, so an operator must approve the node.
 */
export type JoinTrust = 'shared' | 'certificate';

const requestSchema = z.object({ node: nodeDescriptionSchema, trust: z.enum(['shared', 'certificate']) });
export type JoinRequest = z.infer<typeof requestSchema>;

const responseSchema = z.discriminatedUnion('type', [
  z.object({ type: z.literal('welcome'), record: formationRecordSchema }),
  z.object({ type: z.literal('wait'), because: z.string() }),
]);
export type JoinResponse = z.infer<typeof responseSchema>;

export const encodeJoinRequest = (node: NodeDescription, trust: JoinTrust = 'certificate'): Uint8Array =>
  encodeBody({ node, trust });
export const encodeJoinResponse = (response: JoinResponse): Uint8Array => encodeBody(response);

/** @throws LogboomError LINK_CORRUPT, as `decodeJoinResponse` */
export function decodeJoinRequest(bytes: Uint8Array): JoinRequest {
  return decodeBody(requestSchema, bytes, 'join request');
}

export function decodeJoinResponse(bytes: Uint8Array): JoinResponse {
  return decodeBody(responseSchema, bytes, 'join response');
}
