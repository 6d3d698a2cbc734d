/**
 * A service imports this file on the node's main thread, to list, open and read shards. It must not load the parser
 * of LogQL or the evaluators, which belong to the workers.
 */
export type { ShardName } from './common/joint-seqs.js';
export { localShard } from './common/local-shard.js';
export { inErasureMode, inLokiMode, isLokiMode } from './common/modes.js';
export { hasOlderNodes, lowestNodeLevel, type QueryParts } from './common/parts.js';
export type { Peers } from './common/peers.js';
export type { SearchIndex } from './common/segments.js';
export { isRemoteAt, lostGap, remoteWorkOf, type LocalShard } from './common/shard-search.js';
export { Shares, type Pace, type Share } from './common/shares.js';
export { holdsShard, isInRepository, openShard } from './fan-out/open-shard.js';
export { parseInWorker } from './fan-out/plan.js';
export { withProgress } from './fan-out/progress.js';
export { invalidField, stepsMax, timeOf } from './fan-out/requests.js';
export { listShards, readPermission, selectedTopicsOf } from './fan-out/shard-listing.js';
export { boundsOf, pinnedShardOf, streamFieldsOf } from './fan-out/shard-messages.js';
export { errorOfGap, gapOf, isUnreachable, pinnedShareOf, shardOf, type PinnedShard } from './fan-out/shards.js';
export { decodeTailToken, encodeTailToken, type TailPosition } from './fan-out/tail-token.js';
export { withTimeLimit } from './fan-out/time-limit.js';
export { acceptCodecs, sliceOf } from './follow/pages.js';
export { firstUnseenSeq, isUndone, lastAppendBefore, pageTokenAt } from './follow/positions.js';
export { newSyntaxIn } from './language/new-syntax.js';
export { formatQuery } from './logql/format.js';
export { isErrorLabel } from './pipeline/stage.js';
export { exponential, templateTextOf } from './pipeline/templates/values.js';
export type { RowsInput, RowsOutput } from './scan/segment-rows.js';
export { batchesPart, type SegmentPart } from './shard/parts.js';
export { planTask, readRowsTask, selectSeqsTask } from './shard/pool-tasks.js';
export { loadBytes, loadFirstBatches, partsInOrder, readSegment, remoteFileOf } from './shard/shard-walk.js';
export type { PlannedPart, ShardWalk } from './shard/shard-walk.js';
