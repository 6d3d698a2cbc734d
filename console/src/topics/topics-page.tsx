import './topics.css';
import type { JSX } from 'preact';
import { useMemo, useState } from 'preact/hooks';
import { api } from '../lib/api.js';
import { formatAgo, formatBytes, formatCount } from '../lib/format.js';
import { hrefOf, navigate, useRoute } from '../lib/router.js';
import { session } from '../lib/session.js';
import { useLoad } from '../lib/use-load.js';
import { Button, Dialog } from '../ui/controls.js';
import { Badge, Card, Page, Stat } from '../ui/layout.js';
import { Await } from '../ui/states.js';
import { none, Table, type Column } from '../ui/table.js';
import { Text } from '../ui/text.js';
import { ExportsCard } from './exports-card.js';
import { offerFiles } from './file-drop.js';
import { FirstLine } from './first-line.js';
import { GroupsCard } from './groups-card.js';
import { Rate } from './rate.js';
import { TopicPage } from './topic-page.js';
import { bytesOf, formatRate, lastAppendOf, Rates, recordsOf, refreshMs, retentionOf, type Topic } from './topics.js';

interface TopicList {
  readonly topics: readonly Topic[];
  readonly next_page_token: string;
}

export function TopicsPage(): JSX.Element {
  const [, name] = useRoute().segments;
  return name === undefined ? <AllTopics /> : <TopicPage key={name} name={name} />;
}

function AllTopics(): JSX.Element {
  const { params } = useRoute();
  const [prefix, pageToken] = [params.get('prefix') ?? '', params.get('page') ?? ''];
  const [showsHelp, setShowsHelp] = useState(false);
  const rates = useMemo(() => new Rates(), []);
  const load = async (signal: AbortSignal): Promise<TopicList> => {
    const list = await api<TopicList>('/v1/topics', { params: { prefix, page_token: pageToken }, signal });
    rates.add(list.topics);
    return list;
  };
  const loaded = useLoad(load, [prefix, pageToken], { refreshMs });
  const isWhole = prefix === '' && pageToken === '' && loaded.data?.next_page_token === '';
  const isEmpty = isWhole && loaded.data?.topics.every(({ name }) => name.startsWith('logboom.')) === true;
  const takeFiles = (files: readonly File[]): void => {
    setShowsHelp(false);
    offerFiles(files);
  };
  const actions = !isEmpty && (
    <>
      <input
        class="topic-prefix"
        type="search"
        aria-label="Names that begin with"
        placeholder="Name begins with"
        value={prefix}
        onInput={(event) => navigate(hrefOf(['topics'], { prefix: event.currentTarget.value }), { replace: true })}
      />
      <Button icon="upload" onClick={() => setShowsHelp(true)}>
        Send logs
      </Button>
    </>
  );
  const whyEmpty =
    session.value.token === undefined
      ? 'Nothing has been sent yet. A topic is created with its first line.'
      : 'This token has no permission on any existing topic.';
  return (
    <Page title="Topics" actions={actions}>
      {isEmpty && (
        <Card title="Send your first line" description={whyEmpty}>
          <FirstLine onFiles={takeFiles} />
        </Card>
      )}
      <Await loaded={loaded}>
        {({ topics, next_page_token: next }) =>
          !(isEmpty && topics.length === 0) && (
            <>
              <Totals topics={topics} rates={rates} note={isWhole ? undefined : 'of those below'} />
              <div class="card scroll-x">
                <Table label="Topics" items={topics} columns={columnsOf(rates)} empty="No topic matches." />
                {next + pageToken !== '' && (
                  <nav class="table-note row" aria-label="Pages of topics">
                    {pageToken !== '' && <a href={hrefOf(['topics'], { prefix })}>First page</a>}
                    <span class="grow" />
                    {next !== '' && <a href={hrefOf(['topics'], { prefix, page: next })}>Next page</a>}
                  </nav>
                )}
              </div>
              <GroupsCard />
              <ExportsCard />
            </>
          )
        }
      </Await>
      {showsHelp && (
        <Dialog title="Send logs" wide onClose={() => setShowsHelp(false)}>
          <FirstLine onFiles={takeFiles} />
        </Dialog>
      )}
    </Page>
  );
}

interface TotalsProps {
  readonly topics: readonly Topic[];
  readonly rates: Rates;
  readonly note: string | undefined;
}

function Totals({ topics, rates, note }: TotalsProps): JSX.Element {
  const shards = topics.flatMap((topic) => topic.shards);
  return (
    <div class="stats">
      <Stat label="Topics" value={formatCount(topics.length)} note={note && 'on this page'} />
      <Stat label="Records" value={formatCount(recordsOf(shards))} note={note} />
      <Stat label="Stored, compressed" value={formatBytes(bytesOf(shards))} note={note} />
      <Stat label="Rate" value={formatRate(rates.of(shards))} note={note} />
    </div>
  );
}

const columnsOf = (rates: Rates): Column<Topic>[] => [
  {
    title: 'Topic',
    class: 'topic-name',
    cell: ({ name, deleting, shards }) => (
      <>
        <a href={hrefOf(['topics', name])}>
          <Text value={name} />
        </a>{' '}
        {deleting && <Badge tone="warn">{shards[0]?.recovering ? 'being recovered' : 'being deleted'}</Badge>}
      </>
    ),
  },
  { title: 'Rate', class: 'number', cell: ({ shards }) => <Rate rates={rates} shards={shards} /> },
  { title: 'Records', class: 'number', cell: ({ shards }) => formatCount(recordsOf(shards)) },
  { title: 'Stored', class: 'number', cell: ({ shards }) => formatBytes(bytesOf(shards)) },
  { title: 'Shards', class: 'number wide-only', cell: (topic) => topic.shard_count },
  { title: 'Retention', class: 'wide-only', cell: retentionOf },
  {
    title: 'Last append',
    class: 'number wide-only',
    cell: ({ shards }) => (lastAppendOf(shards) > 0 ? formatAgo(lastAppendOf(shards)) : none),
  },
];
