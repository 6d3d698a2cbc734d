/** The most frequent values of a field among all hits. */
import type { JSX } from 'preact';
import { counted, formatCount } from '../../lib/format.js';
import { useLoad } from '../../lib/use-load.js';
import { Button, Dialog } from '../../ui/controls.js';
import { Await } from '../../ui/states.js';
import { Text, visible } from '../../ui/text.js';
import { Gaps } from '../gaps.js';
import { shownName } from '../hits.js';
import type { Field } from '../logql.js';
import { loadTopValues, type Run } from '../queries.js';
import { adjust, toggleFilter } from '../view.js';

const shownMax = 50;

export function TopValues({ run, field }: { readonly run: Run; readonly field: Field }): JSX.Element {
  const { view } = run;
  const loaded = useLoad((signal) => loadTopValues(run, field, shownMax, signal), [field.name]);
  return (
    <Dialog title={`Top values of ${visible(shownName(field.name), 30)}`} onClose={() => adjust(view, { top: '' })}>
      <Await loaded={loaded}>
        {({ counts, total, gaps }) => (
          <>
            <Gaps gaps={gaps} />
            <p class="muted">
              This search has {counted(total, 'record')} with the field.
              {counts.length === shownMax && ` These are the ${shownMax} most frequent values.`}
            </p>
            <ul class="top-values">
              {counts.map(([value, count]) => (
                <li key={value} class="facet-value">
                  <button
                    title={visible(value)}
                    onClick={() => toggleFilter(view, { ...field, value, isExcluded: false })}
                  >
                    <span class="share" style={{ width: `${(100 * count) / (counts[0]?.[1] ?? 1)}%` }} />
                    <span class="grow ellipsis mono">
                      <Text value={value} max={200} />
                    </span>
                    <span class="number">{formatCount(count)}</span>
                    <span class="number faint">{((100 * count) / Math.max(count, total)).toFixed(1)}%</span>
                  </button>
                  <Button
                    kind="quiet"
                    small
                    icon="minus"
                    label={`Exclude ${visible(value, 40)}`}
                    onClick={() => toggleFilter(view, { ...field, value, isExcluded: true })}
                  />
                </li>
              ))}
            </ul>
          </>
        )}
      </Await>
    </Dialog>
  );
}
