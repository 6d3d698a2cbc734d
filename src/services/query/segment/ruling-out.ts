/**
 * Rules out a segment of the repository by its summary. The name of a field may be that of a label, whose values differ in too few
 * keys for the filters: they take up to six requests where the summary takes one.
 */
import type { IndexCondition, QueryPipeline } from '../common/records.js';
import { isHash } from '../filter/value-keys.js';
import { clusterBytesMax } from './overview.js';
import type { SegmentFile } from './segment-file.js';
import { summaryOf } from './summary.js';

/** Returns true only if no record passes the pipeline. @throws SegmentUnreadable, RangesNeeded */
export function failsBySummary(file: SegmentFile, topic: string, pipeline: QueryPipeline): boolean {
  const { derivedVersion, summary: part } = file.directory;
  // An older summary does not say whether the lines have a field with a label's name.
  if (file.isLocal || derivedVersion < 3 || part.length > clusterBytesMax) return false;
  const summary = mayAskForLabel(pipeline.requirements.condition) ? summaryOf(file, topic) : undefined;
  if (summary === undefined) return false;
  const { totals, mayHaveAttribute, mayHaveInLine } = summary;
  return totals.sources.every(
    (source) => pipeline.judge(totals.labelSets.at(source), mayHaveAttribute, mayHaveInLine) === 'none',
  );
}

/** Only a search that also looks for the field in the text needs several filters. One request rules out a hash or a UUID. */
function mayAskForLabel(condition: IndexCondition): boolean {
  const leaves = leavesOf(condition);
  return (
    leaves.some(({ type }) => type === 'text') &&
    leaves.some((leaf) => leaf.type === 'value' && !isHash(leaf.value.replaceAll('-', '')))
  );
}

const leavesOf = (condition: IndexCondition): IndexCondition[] =>
  'parts' in condition ? condition.parts.flatMap(leavesOf) : [condition];
