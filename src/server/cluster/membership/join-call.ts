/** The call with which a node that belongs to no cluster asks to join. */
import * as z from 'zod';
import { LogboomError } from '../../../lib/base/errors.js';
import { formationRecordSchema, nodeDescriptionSchema } from '../common/formation-record.js';
import type { NodeDescription } from '../../../core/metadata/index.js';
import type { FormationRecord } from '../common/formation-record.js';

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
export type JoinResponse =
  { readonly type: 'welcome'; readonly record: FormationRecord } | { readonly type: 'wait'; readonly because: string };

const encode = (value: object): Uint8Array => new TextEncoder().encode(JSON.stringify(value));

export const encodeJoinRequest = (node: NodeDescription, trust: JoinTrust = 'certificate'): Uint8Array =>
  encode({ node, trust });
export const encodeJoinResponse = (response: JoinResponse): Uint8Array => encode(response);

/** @throws LogboomError LINK_CORRUPT, as `decodeJoinResponse` */
export function decodeJoinRequest(bytes: Uint8Array): JoinRequest {
  return decode(requestSchema, bytes, 'join request');
}

export function decodeJoinResponse(bytes: Uint8Array): JoinResponse {
  return decode(responseSchema, bytes, 'join response');
}

function decode<Value>(schema: z.ZodType<Value>, bytes: Uint8Array, what: string): Value {
  try {
    return schema.parse(JSON.parse(new TextDecoder().decode(bytes)));
  } catch (error) {
    throw new LogboomError('LINK_CORRUPT', `the ${what} is malformed`, { cause: error });
  }
}
