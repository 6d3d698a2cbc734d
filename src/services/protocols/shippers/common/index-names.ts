/** Maps the indexes of Elasticsearch and Splunk to topics. */

const indexCharactersMax = 255;
const year = String.raw`(?:19[7-9]|20\d)\d`;
const month = '(?:0[1-9]|1[0-2])';
const day = String.raw`(?:0[1-9]|[12]\d|3[01])`;
/** A year alone is no date: `tenant-2024` and `tenant-2025` may have different readers. */
const dates = [
  String.raw`${year}(?:[-._]w?|w)[0-5]?\d(?:[-._][0-3]?\d){0,2}`,
  String.raw`${year}${month}(?:${day}(?:[-._]?[0-2]\d)?)?`,
  // Elsewhere than at the end, this would match a version and a year, as in `filebeat-7.17.10-2026.01.31`.
  `${day}[-._]${day}[-._]${year}$`,
].join('|');
const date = new RegExp(`(?:(?:^|[-._])(?:${dates})|(?<=[a-z])${year}[-._]${month}[-._]${day})(?=$|[-._])`, 'gi');
const rollover = /-00\d{4}$/;
/** Matches the expression in a name such as `<logs-{now/d{yyyy.MM.dd}}>`. */
const dateMath = /[-._]?\{now[^{}]*(?:\{[^{}]*\})?\}/g;

/**
 * Removes what changes with time, because a topic has its own retention: `logstash-2026.01.31` gives `logstash`, and
 * `.ds-logs-app-2026.01.31-000001` gives `logs-app`. The sink validates the result.
 */
export function topicOfIndex(index: string | undefined, defaultTopic: string): string {
  if (index === undefined) return defaultTopic;
  if (index.length > indexCharactersMax) return index.slice(0, indexCharactersMax + 1);
  const name = /^<(.*)>$/.exec(index)?.[1]?.replace(dateMath, '') ?? index;
  const stem = name
    .replace(/^\.ds-/, '')
    .replace(rollover, '')
    .replace(date, '');
  return (/^\d/.test(name) ? stem.replace(/^[-._]/, '') : stem) || defaultTopic;
}

/** Returns the index if its records must keep it, because their topic has another name. */
export const keptIndexOf = (index: string | undefined, topic: string): string | undefined =>
  index && index !== topic ? index : undefined;

/** Returns the field that holds a kept index, under Elasticsearch's name for it. */
export const indexPairs = (kept: string | undefined): [string, string][] => (kept ? [['_index', kept]] : []);
