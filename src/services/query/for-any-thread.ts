/** Any thread may import this file, which loads little: packed batches, label sets, syntax trees and errors. */
export { invalidQuery, limitExceeded } from './common/errors.js';
export { serviceSources } from './common/service-name.js';
export { LabelCursor, readSources, type EncodedSource } from './common/source-messages.js';
export { joinSeqRanges, overlap, rangeOfBatches, recordsIn } from './common/spans.js';
export { leavesOf } from './common/syntax.js';
export type { FilterScope, LabelFilter, LogQuery, MetricQuery, Query, Stage } from './common/syntax.js';
export type { NamedTopics } from './language/named-topics.js';
export { packBatches, unpackBatches, type PackedBatches } from './scan/packing.js';
export { Dictionary } from './segment/dictionary.js';
