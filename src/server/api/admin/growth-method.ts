/** DescribeGrowth: topics from the counters of all nodes, and the sources of those topics from a search. */
import { orAborted } from '../../../lib/async/abort.js';
import { isLogboomError, LogboomError } from '../../../lib/base/errors.js';
import type { Clock } from '../../../lib/base/ports/clock.js';
import { topicOfStream } from '../../../lib/base/shards.js';
import type {
  DescribeGrowthResponse as Growth,
  SourceGrowth,
  TopicGrowth,
} from '../../../lib/proto/generated/logboom/v1/cluster.js';
import type { ListSourcesResponse, Source } from '../../../lib/proto/generated/logboom/v1/query.js';
import { methods } from '../../../lib/proto/methods.js';
import { streamPermissions } from '../../auth/permissions.js';
import type { CallContext, ServiceMethods } from '../common/context.js';
import { withTimeout } from '../common/timeout.js';
import type { ClusterNodes } from './cluster-nodes.js';
import type { StreamGrowth } from './stream-growth.js';

const listedMax = 10;
/** Below this, labels and framing can outweigh the lines. */
const comparedBytesMin = 2 ** 20;

export interface GrowthParts {
  readonly clock: Clock;
  readonly streams: Pick<StreamGrowth, 'rates' | 'windowMs'>;
  readonly others: Pick<ClusterNodes, 'ask'>;
  readonly queries: () => Pick<ServiceMethods<'QueryService'>, 'listSources'>;
}

type Report = Pick<Growth, 'topics' | 'windowMs'>;

export class GrowthMethod {
  readonly #parts: GrowthParts;

  constructor(parts: GrowthParts) {
    this.#parts = parts;
  }

  /** A forwarded call returns only this node's streams, without summing them by topic. */
  async describe(context: CallContext): Promise<Partial<Growth>> {
    const { streams, others } = this.#parts;
    const visible = streams.rates().filter(({ topic }) => context.caller.mayOn(topic, streamPermissions));
    const own = { topics: ofGrowingTopics(visible), windowMs: streams.windowMs };
    if (context.isForwarded) return own;
    const answers = await others.ask(methods.DescribeGrowth, context);
    const reports = [own, ...answers.flatMap((asked) => ('answer' in asked ? [asked.answer] : []))];
    const silent = answers.flatMap((asked) => ('failure' in asked ? [asked.node.id] : []));
    const topics = fastestTopics(reports);
    const windowMs = Math.max(...reports.map((report) => report.windowMs));
    const topicsProblem =
      silent.length === 0 ? '' : `no answer from node ${silent.join(', ')}; shards that no other node has are left out`;
    return { topics, windowMs, topicsProblem, ...(await this.#sources({ topics, windowMs }, context)) };
  }

  async #sources(report: Report, context: CallContext): Promise<Partial<Growth>> {
    // Labels are a part of the records, so they require the permission to read.
    const topics = report.topics.map(({ topic }) => topic).filter((topic) => context.caller.mayOn(topic, ['read']));
    if (topics.length === 0) return {};
    try {
      const { sources, truncated, gaps } = await this.#search(topics, report.windowMs, context);
      const fastest = sources.toSorted((left, right) => right.bytes - left.bytes).slice(0, listedMax);
      const problem = truncated ? 'there are more than query.sources, and only those were compared' : gaps[0]?.message;
      const sourcesProblem = problem ?? unexplained(report, topics, sources);
      return { sources: fastest.map((source) => sourceGrowth(source, report.windowMs)), sourcesProblem };
    } catch (error) {
      context.signal.throwIfAborted();
      if (!isLogboomError(error)) throw error;
      return { sourcesProblem: error.message };
    }
  }

  #search(topics: string[], windowMs: number, context: CallContext): Promise<ListSourcesResponse> {
    const { clock, queries } = this.#parts;
    const { request, response } = methods.ListSources;
    const startUnixNanos = `${Math.floor(clock.wallMs() - windowMs)}000000`;
    const asked = request.decode(
      request.encode({ topics, startUnixNanos, allowPartial: true, allowMissingTopics: true }),
    );
    const late = (waitedMs: number): LogboomError =>
      new LogboomError('DEADLINE_EXCEEDED', `the search took over ${Math.round(waitedMs)} ms`);
    return withTimeout(clock, context, late, async (signal) => {
      const answer = await orAborted(queries().listSources(asked, { ...context, signal }), signal);
      return response.decode(Buffer.isBuffer(answer) ? answer : response.encode(answer));
    });
  }
}

/** Topics are measured by what was appended, but a search finds their sources by event time. */
function unexplained({ topics, windowMs }: Report, searched: readonly string[], sources: readonly Source[]): string {
  const rates = sources.map((source) => ({ ...sourceGrowth(source, windowMs), bytes: source.bytes }));
  const names = topics.flatMap(({ topic, appendedBytesPerSecond }) => {
    const appendedBytes = (appendedBytesPerSecond * windowMs) / 1000;
    const foundBytes = rates.reduce((sum, source) => (source.topic === topic ? sum + source.bytes : sum), 0);
    return searched.includes(topic) && appendedBytes >= comparedBytesMin && foundBytes < appendedBytes / 4 ? topic : [];
  });
  if (names.length === 0) return '';
  return `recent lines explain little of the growth of ${names.join(', ')}; a source that sends lines with old times does not show`;
}

/** Idle shards stay, because they count for the size of their topic. */
function ofGrowingTopics(streams: readonly TopicGrowth[]): TopicGrowth[] {
  const growing = new Set(
    streams.filter((one) => one.appendedBytesPerSecond > 0).map((one) => topicOfStream(one.topic)),
  );
  return streams.filter(({ topic }) => growing.has(topicOfStream(topic)));
}

/** Uses each stream's report with the longest window, because a node that has just started is still catching up. */
function fastestTopics(reports: readonly Report[]): TopicGrowth[] {
  const longestLast = reports.toSorted((left, right) => left.windowMs - right.windowMs);
  const streams = new Map(longestLast.flatMap(({ topics }) => topics.map((stream) => [stream.topic, stream] as const)));
  const topics = new Map<string, TopicGrowth>();
  for (const [name, stream] of streams) {
    const topic = topicOfStream(name);
    const sum = topics.get(topic);
    topics.set(topic, {
      topic,
      growthBytesPerSecond: stream.growthBytesPerSecond + (sum?.growthBytesPerSecond ?? 0),
      appendedBytesPerSecond: stream.appendedBytesPerSecond + (sum?.appendedBytesPerSecond ?? 0),
      diskBytes: stream.diskBytes + (sum?.diskBytes ?? 0),
    });
  }
  const fastestFirst = (left: TopicGrowth, right: TopicGrowth): number =>
    right.growthBytesPerSecond - left.growthBytesPerSecond ||
    right.appendedBytesPerSecond - left.appendedBytesPerSecond;
  return [...topics.values()].toSorted(fastestFirst).slice(0, listedMax);
}

function sourceGrowth({ labels, bytes, records }: Source, windowMs: number): SourceGrowth {
  const { topic = '', ...own } = Object.fromEntries(labels.map(({ key, value }) => [key, value]));
  return { topic, labels: own, bytesPerSecond: Math.ceil((1000 * bytes) / windowMs), records };
}
