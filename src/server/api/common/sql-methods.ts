/** The methods of SqlService. They are implemented above this layer, in src/services/sql. */
import type { Init } from '../../../lib/proto/codec.js';
import type { MethodName, RequestOf, ResponseOf } from '../../../lib/proto/methods.js';
import type { StreamMethod, UnaryMethod } from './context.js';

/** A Buffer is a message that is encoded already. */
type Output<Name extends MethodName> = Init<ResponseOf<Name>> | Buffer;
type Unary<Name extends MethodName> = UnaryMethod<RequestOf<Name>, Output<Name>>;

export interface SqlMethods {
  readonly execute: StreamMethod<RequestOf<'ExecuteSql'>, Output<'ExecuteSql'>>;
  readonly selectRanges: Unary<'SelectShardRanges'>;
  readonly loadRange: Unary<'LoadShardRange'>;
}
