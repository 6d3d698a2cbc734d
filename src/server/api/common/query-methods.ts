/** The methods of QueryService. They are implemented above this layer, in src/services/query, with worker threads. */
import type { Init } from '../../../lib/proto/codec.js';
import type { MethodName, RequestOf, ResponseOf } from '../../../lib/proto/methods.js';
import type { StreamMethod, UnaryMethod } from './context.js';

/** A Buffer is a message that is encoded already. */
type Output<Name extends MethodName> = Init<ResponseOf<Name>> | Buffer;
type Streaming<Name extends MethodName> = StreamMethod<RequestOf<Name>, Output<Name>>;

export interface QueryMethods {
  readonly query: Streaming<'Query'>;
  readonly listSources: UnaryMethod<RequestOf<'ListSources'>, Output<'ListSources'>>;
  readonly findPatterns: Streaming<'FindPatterns'>;
  readonly tailQuery: Streaming<'TailQuery'>;
  readonly getSourceContext: Streaming<'GetSourceContext'>;
  readonly searchShard: Streaming<'SearchShard'>;
}
