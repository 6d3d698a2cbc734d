import type { JSX } from 'preact';
import { api } from '../../lib/api.js';
import { useLoad } from '../../lib/use-load.js';
import { phraseOf } from '../logql.js';
import { rangeAround } from '../time-range.js';
import { hrefOfView, viewOf, type View } from '../view.js';

interface TraceProps {
  readonly view: View;
  readonly id: string;
  readonly timeMs: number;
}

/** The setting is loaded once, or the link would flicker from one record to the next. */
let traceUrl: string | undefined;

export function TraceLinks({ view, id, timeMs }: TraceProps): JSX.Element {
  useLoad(async (signal) => (traceUrl ??= (await api<{ trace_url: string }>('/v1/console', { signal })).trace_url), []);
  // The id is searched as text, because each service has its own name for it, or none.
  const lines = { text: phraseOf(id), isOldestFirst: true, columns: view.columns, wraps: view.wraps };
  return (
    <div class="row wrap">
      <a class="button small" href={hrefOfView({ ...viewOf(new URLSearchParams()), ...lines, ...rangeAround(timeMs) })}>
        All lines of this trace
      </a>
      {traceUrl && (
        <a
          class="button small"
          href={traceUrl.replaceAll('{trace_id}', encodeURIComponent(id))}
          target="_blank"
          rel="noopener noreferrer"
        >
          Open in the trace viewer
        </a>
      )}
    </div>
  );
}
