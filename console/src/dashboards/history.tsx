/** The earlier versions of a dashboard, each with a button that goes back to it. */
import type { JSX } from 'preact';
import { api } from '../lib/api.js';
import { formatTime } from '../lib/format.js';
import { useAction } from '../lib/use-action.js';
import { useLoad } from '../lib/use-load.js';
import { Button } from '../ui/controls.js';
import { Badge } from '../ui/layout.js';
import { Await, ErrorNotice } from '../ui/states.js';
import { Text } from '../ui/text.js';
import type { Panel, Saved, Status } from './saved.js';

interface History extends Status {
  readonly earlier: readonly Status[];
}

/** Says how going back to `old` would change the dashboard, since most versions have the same titles. */
function differenceOf(old: Saved, present: Saved): string {
  const lacking = (from: Saved, other: Saved): Panel[] =>
    from.panels.filter(({ title }) => !other.panels.some((each) => each.title === title));
  const changed = old.panels.filter((panel) =>
    present.panels.some((each) => each.title === panel.title && JSON.stringify(each) !== JSON.stringify(panel)),
  );
  const sentence = (verb: string, panels: readonly Panel[]): string => {
    const titles = panels.filter(({ hidden }) => !hidden).map(({ title }) => `"${title}"`);
    return titles.length === 0 ? '' : `${verb} ${titles.join(', ')}.`;
  };
  const orderOf = (saved: Saved, other: Saved): string =>
    JSON.stringify(
      saved.panels.map(({ title }) => title).filter((title) => other.panels.some((each) => each.title === title)),
    );
  const settingsOf = ({ description, from, to }: Saved): string => JSON.stringify([description, from, to]);
  const sentences = [
    sentence('Brings back', lacking(old, present)),
    sentence('Removes', lacking(present, old)),
    sentence('Changes', changed),
    orderOf(old, present) === orderOf(present, old) ? '' : 'Moves panels.',
    settingsOf(old) === settingsOf(present) ? '' : 'Changes the settings.',
    old.panels.some(({ hidden }) => hidden) ? 'Has panels that you may not read.' : '',
  ];
  return sentences.filter(Boolean).join(' ') || 'The same as now.';
}

const whenOf = ({ changed_unix_ms: timeMs, changed_by: by }: Status): string =>
  formatTime(timeMs) + (by && ` by ${by}`);

export function Versions({ saved: { kind, name } }: { readonly saved: Saved }): JSX.Element {
  const loaded = useLoad(
    (signal) => api<History>('/v1/view', { params: { kind, name, with_earlier: true }, signal }),
    [],
  );
  const { run, error } = useAction();
  // The request has the version that the user compared with, so a change made meanwhile is a conflict.
  const goBack = (old: Saved, { version, locked }: Saved): void =>
    run(async (signal) => {
      await api('/v1/views', { json: { views: [{ ...old, version, locked }] }, signal }).finally(loaded.reload);
      document.querySelector('.versions')?.closest('dialog')?.close();
    });
  return (
    <Await loaded={loaded}>
      {(present) => (
        <div class="stack">
          {error !== undefined && <ErrorNotice error={error} />}
          <ol class="versions" aria-label="Versions">
            <li class="row">
              <span class="grow">
                <Text value={whenOf(present)} />
              </span>
              <Badge>Now</Badge>
            </li>
            {present.earlier.map((each) => (
              <li class="row" key={each.view.version}>
                <div class="grow">
                  <Text value={whenOf(each)} />
                  <p class="muted">
                    <Text value={differenceOf(each.view, present.view)} />
                  </p>
                </div>
                {each.may_change && (
                  <Button small onClick={() => goBack(each.view, present.view)}>
                    Go back
                  </Button>
                )}
              </li>
            ))}
          </ol>
          <p class="muted">
            {present.earlier.length === 0
              ? 'There is no earlier version.'
              : 'Going back changes the dashboard for everyone. The present version stays in this list.'}
          </p>
        </div>
      )}
    </Await>
  );
}
