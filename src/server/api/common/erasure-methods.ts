/** The methods of ErasureService. They are implemented above this layer, in src/services/erasure. */
import type { Init } from '../../../lib/proto/codec.js';
import type { RequestOf, ResponseOf } from '../../../lib/proto/methods.js';
import type { UnaryMethod } from './context.js';

export interface ErasureMethods {
  readonly erase: UnaryMethod<RequestOf<'Erase'>, Init<ResponseOf<'Erase'>>>;
  readonly list: UnaryMethod<RequestOf<'ListErasures'>, Init<ResponseOf<'ListErasures'>>>;
}
