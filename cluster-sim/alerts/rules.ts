/** The topics and the rules of the profile `alerts`. */

/** The second is created under the faults. */
export const logTopics = ['watched', 'newcomer'] as const;
/** A shard with an odd number of records has a series, which its next record ends. So no series ever comes back. */
export const levelTopic = 'levels';

export const logRules = {
  Named: `{topic="${logTopics[0]}"} |= "boom"`,
  Open: '{} |= "boom"',
} as const;
export type LogRule = keyof typeof logRules;

export const metricRule = { alert: 'Level', expr: `sum by (series) (count_over_time({topic="${levelTopic}"} [1m]))` };

/** It has the series of `metricRule`, and one without labels that is always there. */
export const recordingRule = { record: 'level:count', expr: `${metricRule.expr} or vector(0)` };

export const seriesName = (shard: number, records: number): string => `${shard}.${records}`;

/** Undefined for a record that matches no rule. Each kind has an alert of its own. */
export const kindOf = (value: string): string | undefined => /^boom (\w+)/.exec(value)?.[1];
