/** Runs rules on sample lines with the code that nodes run, and stores nothing. */
import { ByteBuffer } from '../../lib/base/byte-buffer.js';
import { beginValue } from '../../lib/records/writer.js';
import { LabelSets, type LabelPair } from '../ingest/label-sets.js';
import { pairsOf, valueOf } from './record-view.js';
import { openRules } from './request-rules.js';
import { byName, type RuleSet } from './rule-set.js';

export interface TriedLine {
  /** The rules that matched, such as `web mask[0]`. */
  readonly rules: readonly string[];
  /** This is undefined for a line that is dropped. */
  readonly stored?: {
    readonly topic: string;
    readonly value: string;
    readonly labels: Readonly<Record<string, string>>;
    readonly marks: readonly string[];
  };
}

/** Tokens and `maxTopics` are not checked. */
export function trialOf(
  sets: readonly RuleSet[],
  topic: string,
  labels: readonly LabelPair[],
): (line: Buffer) => TriedLine {
  const plan = { id: 0, text: JSON.stringify(sets.toSorted(byName)), topic, targets: new Map(), isFinal: false };
  const labelSets = new LabelSets();
  const fields = new ByteBuffer(4096);
  const record = { fields, labels: labelSets.of(labels), cutBytes: 0, isUnfinished: false, isUnread: false };
  return (line) => {
    fields.length = 0;
    beginValue(fields, line.length);
    fields.copy(line, 0, line.length);
    const run = openRules(plan, labelSets, Infinity);
    const verdict = run.judge({ ...record, valueStart: fields.length - line.length, valueEnd: fields.length });
    const { counts, missing } = run.report();
    const rules = counts.map(({ set, rule }) => `${set} ${rule}`);
    if (verdict === undefined) return { rules };
    const stored = {
      topic: [...missing.keys()][0] ?? topic,
      value: valueOf(fields).toString(),
      labels: Object.fromEntries(verdict.labels ? pairsOf(verdict.labels.encoded) : []),
      marks: verdict.marks.map(({ cause }) => cause),
    };
    return { rules, stored };
  };
}
