/** The methods of AlertService. They are implemented above this layer, in src/services/alerts. */
import type { Init } from '../../../lib/proto/codec.js';
import type { MethodName, RequestOf, ResponseOf } from '../../../lib/proto/methods.js';
import type { UnaryMethod } from './context.js';

type Unary<Name extends MethodName> = UnaryMethod<RequestOf<Name>, Init<ResponseOf<Name>>>;

export interface AlertMethods {
  readonly apply: Unary<'ApplyRuleGroups'>;
  readonly listGroups: Unary<'ListRuleGroups'>;
  readonly delete: Unary<'DeleteRuleGroups'>;
  readonly listAlerts: Unary<'ListAlerts'>;
  readonly test: Unary<'TestRule'>;
}
