/** An empty result, with its cause and a way out. */
import type { JSX } from 'preact';
import { formatTime } from '../lib/format.js';
import { useLoad } from '../lib/use-load.js';
import { Button } from '../ui/controls.js';
import { Empty, Spinner } from '../ui/states.js';
import { Text } from '../ui/text.js';
import { Pointer } from './box/pointer.js';
import { shownName } from './hits.js';
import { loadWhyEmpty, type Run } from './queries.js';
import { rangeAround } from './time-range.js';
import { hrefOfView, search, toggleFilter, type View } from './view.js';

const isNarrowed = ({ text, filters }: View): boolean => text !== '' || filters.length > 0;

export function NoHits({ view, nowMs }: Run): JSX.Element {
  if (view.live !== 'off')
    return (
      <Empty icon="clock" title={view.live === 'on' ? 'Waiting for records' : 'Paused'}>
        <p>New records{isNarrowed(view) && ' that match'} appear here as they are stored.</p>
      </Empty>
    );
  return (
    <Empty title={isNarrowed(view) ? 'No records match' : 'No records'}>
      <Cause view={view} nowMs={nowMs} />
    </Empty>
  );
}

function Cause({ view, nowMs }: Run): JSX.Element {
  const { data: why, isLoading } = useLoad((signal) => loadWhyEmpty({ view, nowMs }, signal), [], { retries: false });
  const filter = why?.cause === 'filter' ? view.filters[why.filter_index] : undefined;
  const nearestMs = Date.parse(why?.nearest_time ?? '');
  return (
    <>
      {isLoading && <Spinner label="Looking for the cause" />}
      {why?.cause === 'term' && <Pointer text={view.text} start={why.term_start} end={why.term_end} />}
      {why !== undefined && (
        <p class="cause" role="status">
          {filter === undefined ? (
            <Text value={why.message} />
          ) : (
            <Text
              value={`The filter ${shownName(filter.name)} ${filter.isExcluded ? '≠' : '='} ${filter.value} removes the last hits.`}
            />
          )}
        </p>
      )}
      {why?.suggestion && (
        <p class="cause">
          This has hits:{' '}
          <a class="mono" href={hrefOfView({ ...view, text: why.suggestion })}>
            <Text value={why.suggestion} max={300} />
          </a>
        </p>
      )}
      <div class="row wrap ways-out">
        {filter !== undefined && (
          <Button kind="primary" onClick={() => toggleFilter(view, filter)}>
            Remove that filter
          </Button>
        )}
        {!Number.isNaN(nearestMs) && (
          <Button kind="primary" onClick={() => search(view, rangeAround(nearestMs))}>
            Go to {formatTime(nearestMs)}
          </Button>
        )}
        {view.from !== 'all' && <Button onClick={() => search(view, { from: 'all', to: '' })}>Search all time</Button>}
        {view.topic !== '' && <Button onClick={() => search(view, { topic: '' })}>Search all topics</Button>}
        {isNarrowed(view) && <Button onClick={() => search(view, { text: '', filters: [] })}>Clear the search</Button>}
      </div>
    </>
  );
}
