/** Formats the sections of `status` on the topics and sources that grow fastest. */
import { isLogboomError } from '../../lib/base/errors.js';
import type { Growth, LogboomClient } from '../../client/index.js';
import { asData } from '../common/context.js';
import { escapeControls, formatBytes, formatDuration, formatTable, type Palette } from '../common/format.js';

const shownMax = 5;

/**
 * Returns undefined if the server lacks the method. Other server errors go into the result, so that the rest of the
 * status is still shown.
 */
export async function growthOf(client: LogboomClient, signal: AbortSignal): Promise<Growth | undefined> {
  try {
    const growth = await client.cluster.growth({ signal });
    for (const { labels } of growth.sources) asData(labels);
    return growth;
  } catch (error) {
    if (!isLogboomError(error)) throw error;
    if (error.reason === 'UNIMPLEMENTED') return undefined;
    return { topics: [], sources: [], windowMs: 0, topicsProblem: error.message, sourcesProblem: error.message };
  }
}

/** Returns no sections while nothing is appended. */
export function growthSections(growth: Growth, palette: Palette, columns: number | undefined): string[] {
  const rate = (bytes: number): string => `${formatBytes(bytes)}/s`;
  const section = (title: string, header: string[], rows: string[][], problem: string): string[] => {
    if (rows.length === 0) return problem === '' ? [] : [`${palette.bold(title)}\nnot known: ${problem}\n`];
    const heading = `${palette.bold(title)} ${palette.dim(`in the last ${formatDuration(growth.windowMs)}`)}`;
    const note = problem === '' ? '' : palette.dim(`incomplete: ${problem}\n`);
    return [`${heading}\n${formatTable(header, rows.slice(0, shownMax), columns)}${note}`];
  };
  const topics = growth.topics.map((topic) => [
    topic.topic,
    rate(topic.growthBytesPerSecond),
    rate(topic.appendedBytesPerSecond),
    formatBytes(topic.diskBytes),
  ]);
  const sources = growth.sources.map(({ topic, labels, bytesPerSecond }) => {
    const pairs = Object.entries(labels).map(([name, value]) => `${name}=${JSON.stringify(value)}`);
    return [topic, rate(bytesPerSecond), escapeControls(`{${pairs.join(', ')}}`)];
  });
  const topicsProblem = topics.length > 0 || growth.windowMs === 0 ? growth.topicsProblem : '';
  return [
    ...section('fastest topics', ['TOPIC', 'GROWTH', 'APPENDED', 'ON DISK'], topics, topicsProblem),
    ...section('fastest sources', ['TOPIC', 'RATE', 'LABELS'], sources, growth.sourcesProblem),
  ];
}
