/** The methods of GroupService. They are implemented above this layer, in src/services/groups. */
import type { Init } from '../../../lib/proto/codec.js';
import type { MethodName, RequestOf, ResponseOf } from '../../../lib/proto/methods.js';
import type { UnaryMethod } from './context.js';

type Unary<Name extends MethodName> = UnaryMethod<RequestOf<Name>, Init<ResponseOf<Name>>>;

export interface GroupMethods {
  readonly heartbeat: Unary<'GroupHeartbeat'>;
  readonly leave: Unary<'LeaveGroup'>;
  readonly commit: Unary<'CommitCheckpoints'>;
  readonly getCheckpoints: Unary<'GetCheckpoints'>;
  readonly list: Unary<'ListGroups'>;
  readonly describe: Unary<'DescribeGroup'>;
  readonly update: Unary<'UpdateGroup'>;
  readonly reset: Unary<'ResetGroup'>;
  readonly delete: Unary<'DeleteGroup'>;
}
