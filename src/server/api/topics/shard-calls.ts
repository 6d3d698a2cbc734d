/** Calls about one shard, made on behalf of a caller, and carried out where the shard's partition is led. */
import { setMaxListeners } from 'node:events';
import { inParallel } from '../../../lib/async/in-parallel.js';
import type { Init } from '../../../lib/proto/codec.js';
import { methods, type Method, type RequestInit, type ResponseOf } from '../../../lib/proto/methods.js';
import type { CallContext } from '../common/context.js';
import type { Forwarding } from '../forwarding/forwarding.js';

type ShardMethodName = 'CreateStream' | 'GetStream' | 'UpdateStream' | 'DeleteStream' | 'GetShardPlan' | 'SyncShard';

const idempotent: ReadonlySet<ShardMethodName> = new Set(['GetStream', 'GetShardPlan', 'SyncShard']);

/**
 * The caller's token is forwarded. Its permission on the topic was checked here, and another node checks it again.
 *
 * @param local carries the call out when this node leads
 */
export async function callLeaderOf<Name extends ShardMethodName>(
  forwarding: Forwarding,
  call: { readonly method: Name; readonly request: RequestInit<Name>; readonly context: CallContext },
  local: () => Promise<Init<ResponseOf<Name>>>,
): Promise<ResponseOf<Name>> {
  const { request, response } = methods[call.method] as Method<unknown, ResponseOf<Name>>;
  const method = { name: call.method, isIdempotent: idempotent.has(call.method) };
  const send = forwarding.bytes(method, async () => response.encode(await local()));
  // This is a new call for another partition, so it may be forwarded even if the call that it serves was forwarded.
  return response.decode(await send(request.encode(call.request), { ...call.context, isForwarded: false }));
}

/** The maximum number of concurrent calls for one topic. */
const shardsAtOnce = 32;

/** Calls `visit` for shards 1 to `count` - 1. After a failure no call is in progress any more. */
export function eachFurtherShard<Result>(
  count: number,
  { signal }: Pick<CallContext, 'signal'>,
  visit: (index: number) => Promise<Result>,
): Promise<Result[]> {
  // Node warns of a leak above ten listeners.
  if (count > 1) setMaxListeners(0, signal);
  const further = Array.from({ length: count - 1 }, (_, index) => index + 1);
  // The calls are not aborted: a change that was sent would go on without anybody waiting for it.
  return inParallel(further, { width: shardsAtOnce }, (index) => visit(index));
}
