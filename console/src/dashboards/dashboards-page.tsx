/** Lists dashboards and saved searches, and opens the one that a link names. */
import './dashboards.css';
import type { JSX } from 'preact';
import { useLayoutEffect, useState } from 'preact/hooks';
import { hrefOfView } from '../explore/view.js';
import { formatAgo } from '../lib/format.js';
import { hrefOf, navigate, useRoute } from '../lib/router.js';
import { useLoad } from '../lib/use-load.js';
import { Button, CopyButton, Dialog } from '../ui/controls.js';
import { Card, Page } from '../ui/layout.js';
import { Await, Empty } from '../ui/states.js';
import { none, Table, type Column } from '../ui/table.js';
import { Text } from '../ui/text.js';
import { Dashboard } from './dashboard.js';
import { Form } from './form.js';
import { refreshMs, Unreadable } from './panel.js';
import { deleteSaved, hrefOfSaved, linkOf, listSaved, loadSaved, viewOfPanel } from './saved.js';
import type { Saved, SavedName, Status } from './saved.js';

const sections = [
  ['dashboard', 'Dashboards', 'None yet. Search in Explore, and choose "Add to dashboard".'],
  ['search', 'Saved searches', 'None yet. Search in Explore, and choose "Save or open".'],
] as const;

export function DashboardsPage(): JSX.Element {
  const { segments, params } = useRoute();
  const [name, search] = [segments.slice(1).join('/'), params.get('search')];
  if (name !== '') return <Opened key={name} kind="dashboard" name={name} />;
  return search === null ? <Listing /> : <Opened kind="search" name={search} />;
}

function Opened({ kind, name }: SavedName): JSX.Element {
  const loaded = useLoad((signal) => loadSaved({ kind, name }, signal), [kind, name], { refreshMs });
  // One that is deleted while it is open stays below the error, so that it can still be copied.
  if (loaded.data === undefined && loaded.error?.reason === 'VIEW_NOT_FOUND')
    return (
      <Empty title={`There is no such ${kind}`}>
        <p>It may have been deleted, or search only topics that you may not read.</p>
        <a href={hrefOf(['dashboards'])}>See all</a>
      </Empty>
    );
  return (
    <div class="dashboard">
      <Await loaded={loaded}>
        {(status) =>
          kind === 'search' ? <ToExplore saved={status.view} /> : <Dashboard status={status} reload={loaded.reload} />
        }
      </Await>
    </div>
  );
}

function ToExplore({ saved }: { readonly saved: Saved }): JSX.Element | null {
  const panel = saved.panels.find(({ hidden }) => !hidden);
  useLayoutEffect(() => {
    if (panel !== undefined) navigate(hrefOfView(viewOfPanel(panel, saved)), { replace: true });
  }, [saved]);
  return panel === undefined ? <Unreadable /> : null;
}

function Listing(): JSX.Element {
  const listed = useLoad(listSaved, [], { refreshMs });
  const [filter, setFilter] = useState('');
  const [deleting, setDeleting] = useState<Saved>();
  const matches = ({ view, owner }: Status): boolean =>
    `${view.name}\n${view.description}\n${owner}`.toLowerCase().includes(filter.trim().toLowerCase());
  const columns: Column<Status>[] = [
    {
      title: 'Name',
      class: 'saved-name',
      cell: ({ view }) => (
        <>
          <a href={hrefOfSaved(view)}>
            <Text value={view.name} />
          </a>
          <p class="muted">
            <Text value={view.description} />
          </p>
        </>
      ),
    },
    { title: 'Owner', class: 'wide-only', cell: ({ owner }) => (owner === '' ? none : <Text value={owner} />) },
    {
      title: 'Changed',
      class: 'wide-only',
      cell: ({ changed_unix_ms: timeMs, changed_by: by }) => <Text value={formatAgo(timeMs) + (by && ` by ${by}`)} />,
    },
    {
      title: '',
      cell: ({ view, may_delete: mayDelete }) => (
        <div class="row">
          <span class="grow" />
          <CopyButton text={linkOf(hrefOfSaved(view))} label="Copy the link" />
          {mayDelete && (
            <Button small onClick={() => setDeleting(view)}>
              Delete
            </Button>
          )}
        </div>
      ),
    },
  ];
  const box = (
    <input
      type="search"
      aria-label="Filter"
      placeholder="Name or owner"
      onInput={(event) => setFilter(event.currentTarget.value)}
    />
  );
  return (
    <Page title="Dashboards and saved searches" actions={box}>
      <Await loaded={listed}>
        {(all) =>
          sections.map(([kind, title, empty]) => (
            <Card key={kind} title={title} flush>
              <Table
                label={title}
                items={all.filter((each) => each.view.kind === kind && matches(each))}
                columns={columns}
                empty={filter === '' ? empty : 'None matches.'}
              />
            </Card>
          ))
        }
      </Await>
      {deleting !== undefined && (
        <Dialog title={`Delete the ${deleting.kind}`} onClose={() => setDeleting(undefined)}>
          <Form action="Delete it" onSubmit={(signal) => deleteSaved(deleting, signal).finally(listed.reload)}>
            <p>
              This deletes <Text value={`"${deleting.name}"`} /> for everyone, with the earlier versions that you may
              see, and cannot be undone.
            </p>
          </Form>
        </Dialog>
      )}
    </Page>
  );
}
