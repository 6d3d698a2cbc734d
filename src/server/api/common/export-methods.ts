/** The methods of ExportService. They are implemented above this layer, in src/services/export. */
import type { Init } from '../../../lib/proto/codec.js';
import type { MethodName, RequestOf, ResponseOf } from '../../../lib/proto/methods.js';
import type { UnaryMethod } from './context.js';

type Unary<Name extends MethodName> = UnaryMethod<RequestOf<Name>, Init<ResponseOf<Name>>>;

export interface ExportMethods {
  readonly create: Unary<'CreateExport'>;
  readonly list: Unary<'ListExports'>;
  readonly describe: Unary<'DescribeExport'>;
  readonly pause: Unary<'PauseExport'>;
  readonly resume: Unary<'ResumeExport'>;
  readonly flush: Unary<'FlushExport'>;
  readonly delete: Unary<'DeleteExport'>;
}
