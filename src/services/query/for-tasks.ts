/**
 * Tasks in the query pool and the SQL engine import this file, to parse queries and evaluate them over records. The
 * node's main thread may import only its types.
 */
export { newSyntaxIn, type NewSyntax } from './language/new-syntax.js';
export { formatQuery } from './logql/format.js';
export { parseQuery } from './logql/parse.js';
export { tokenize } from './logql/tokens.js';
export { detectedLevelLabel } from './pipeline/detected-level.js';
export { lineFiltersIn } from './pipeline/effects.js';
export { labelNamesIn } from './pipeline/implied.js';
export { jsonParser } from './pipeline/json.js';
export { logfmtPairsParser } from './pipeline/logfmt.js';
export { hasBytes } from './pipeline/needle.js';
export { nameOfKey, textStart, type MutableLine } from './pipeline/parser.js';
export { logQueryOf, queryOf } from './pipeline/query-cache.js';
export { SentValues } from './pipeline/sent-values.js';
export { errorLabel, extractedSuffix } from './pipeline/stage.js';
export { parseDurationSeconds, parseLogqlBytes } from './pipeline/units.js';
export { BatchReader } from './records/batch-reader.js';
export { shownFieldsOf } from './records/hit.js';
export { Candidates } from './scan/candidates.js';
export { pipelineOf } from './scan/compiled.js';
export { beginningOf, endAfter, fieldQueryOf, nullId, recordsWith, textOf } from './scan/row-columns.js';
export type {
  Attributes,
  Grouping,
  InputValues,
  Lines,
  Reduction,
  RowColumns,
  RowInput,
  WantedColumns,
} from './scan/row-columns.js';
