/** Advises the operator when a lane cannot store records. */
import { GrpcStatus, isLogboomError } from '../../../lib/base/errors.js';
import type { Reason } from '../../../lib/base/errors.js';
import { isRetryable } from '../../../client/common/errors.js';
import { messageOf } from '../../../lib/base/problem.js';

const rereads = 'The agent reads its checkpoint again, and resumes from there';

const adviceByReason: Partial<Record<Reason, string>> = {
  PERMISSION_DENIED: "Give the agent's token the append permission on this topic",
  STREAM_NOT_FOUND: 'The agent creates the topic if it may, and tries again',
  FEATURE_LEVEL_UNSUPPORTED: 'The agent needs feature level 2, and starts to send when the cluster has it',
  UNIMPLEMENTED: 'The agent needs feature level 2, and starts to send when the cluster has it',
  FENCING_TOKEN_MISMATCH:
    'The agent cannot write to a stream with a fencing token: remove that, or choose another topic',
  STREAM_EPOCH_MISMATCH: rereads,
  PRODUCER_GAP: rereads,
  PRODUCER_FENCED: rereads,
  CHECKPOINT_MISMATCH: rereads,
};

/** @returns the advice, and a `kind` that is the same for all errors of an unavailable server */
export function adviceOn(error: unknown): { readonly kind: string; readonly text: string } {
  const cause = messageOf(error).replace(/\.$/, '');
  if (isRetryable(error, true) || isLogboomError(error, 'DEADLINE_EXCEEDED'))
    return {
      kind: 'away',
      text: `${cause}. Lines wait in their files: check the server, and that the address is of its gRPC port`,
    };
  if (isLogboomError(error) && error.status === GrpcStatus.unauthenticated)
    return { kind: 'token', text: `${cause}. Give the agent a valid token, with --token-file or LOGBOOM_TOKEN` };
  const advice = isLogboomError(error) ? adviceByReason[error.reason] : undefined;
  const kind = isLogboomError(error) ? error.reason : 'other';
  return { kind, text: `${cause}. ${advice ?? 'Lines wait in their files, and the agent tries again'}` };
}
