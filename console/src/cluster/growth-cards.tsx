/** The topics and sources that grow fastest: the answer of `GET /v1/growth`. */
import type { JSX } from 'preact';
import { api } from '../lib/api.js';
import { formatBytes, formatDuration } from '../lib/format.js';
import { hrefOf } from '../lib/router.js';
import { useLoad } from '../lib/use-load.js';
import { Card } from '../ui/layout.js';
import { Await } from '../ui/states.js';
import { none, Table, type Column } from '../ui/table.js';
import { Text } from '../ui/text.js';

interface TopicGrowth {
  readonly topic: string;
  readonly growth_bytes_per_second: number;
  readonly appended_bytes_per_second: number;
  readonly disk_bytes: number;
}

interface SourceGrowth {
  readonly topic: string;
  readonly labels: Readonly<Record<string, string>>;
  readonly bytes_per_second: number;
}

interface Growth {
  readonly topics: readonly TopicGrowth[];
  readonly sources: readonly SourceGrowth[];
  readonly window_ms: number;
  readonly topics_problem: string;
  readonly sources_problem: string;
}

/** Each answer costs a search. */
const refreshMs = 15_000;

const rate = (bytes: number): string => `${formatBytes(bytes)}/s`;

const topicLink = ({ topic }: { readonly topic: string }): JSX.Element => (
  <a href={hrefOf(['topics', topic])}>
    <Text value={topic} />
  </a>
);

function labelsCell({ labels }: SourceGrowth): JSX.Element {
  const pairs = Object.entries(labels).map(([name, value]) => `${name}=${JSON.stringify(value)}`);
  return pairs.length === 0 ? none : <Text value={pairs.join(', ')} max={300} />;
}

const topicColumns: Column<TopicGrowth>[] = [
  { title: 'Topic', cell: topicLink },
  { title: 'Growth', class: 'number', cell: (topic) => rate(topic.growth_bytes_per_second) },
  { title: 'Appended', class: 'number wide-only', cell: (topic) => rate(topic.appended_bytes_per_second) },
  { title: 'On disk', class: 'number', cell: (topic) => formatBytes(topic.disk_bytes) },
];

const sourceColumns: Column<SourceGrowth>[] = [
  { title: 'Topic', cell: topicLink },
  { title: 'Labels', class: 'source-labels', cell: labelsCell },
  { title: 'Rate', class: 'number', cell: (source) => rate(source.bytes_per_second) },
];

export function GrowthCards(): JSX.Element {
  const loaded = useLoad((signal) => api<Growth>('/v1/growth', { signal }), [], { refreshMs });
  return (
    <Await loaded={loaded}>
      {({ topics, sources, window_ms: windowMs, ...problems }) => {
        const about = (counted: string, problem: string): JSX.Element => (
          <Text value={`Last ${formatDuration(windowMs)}, ${counted}.${problem && ` Incomplete: ${problem}`}`} />
        );
        return (
          <>
            <Card title="Fastest topics" description={about('as stored', problems.topics_problem)} flush>
              <Table label="Fastest topics" items={topics} columns={topicColumns} empty="Nothing was appended." />
            </Card>
            {topics.length > 0 && (
              <Card title="Fastest sources" description={about('before compression', problems.sources_problem)} flush>
                <Table label="Fastest sources" items={sources} columns={sourceColumns} empty="None is known." />
              </Card>
            )}
          </>
        );
      }}
    </Await>
  );
}
