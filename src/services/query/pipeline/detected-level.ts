/** `detected_level`: how severe a record is, in one of a few words. */
import { levelOfLine } from '../../../lib/parsers/level-of-line.js';
import { levelOfFields } from '../../../lib/parsers/level.js';
import { rememberingLast, type RecordView } from '../common/records.js';

export { detectedLevelLabel } from '../common/records.js';

const levelOfLabels = rememberingLast(levelOfFields);
const levelOfAttributes = rememberingLast(levelOfFields);

/** Returns the level that a label states, or else an attribute, or else the line. */
export function detectLevel(record: RecordView): string {
  const { stated } = levelOfLabels(record.labels);
  if (stated !== undefined) return stated;
  const attributes = levelOfAttributes(record.attributes());
  return attributes.stated ?? levelOfLine(record.bytes, record.start, record.end, attributes.hint) ?? 'unknown';
}
