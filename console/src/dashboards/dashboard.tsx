/** One dashboard. The viewer's choice of a time range is in the URL, and changes nothing for others. */
import type { JSX } from 'preact';
import { useEffect, useLayoutEffect, useRef, useState } from 'preact/hooks';
import { isValidRange, type TimeRange } from '../explore/time-range.js';
import { RangePicker } from '../explore/toolbar.js';
import { hrefOf, navigate, useRoute } from '../lib/router.js';
import { store } from '../lib/storage.js';
import { useAction } from '../lib/use-action.js';
import { Button, CopyButton, Dialog } from '../ui/controls.js';
import { Badge, Page } from '../ui/layout.js';
import { ErrorNotice, Notice } from '../ui/states.js';
import { Text } from '../ui/text.js';
import { CopyDashboard, EditPanel, EditSettings, RemovePanel } from './edit-forms.js';
import { Versions } from './history.js';
import { PanelCard } from './panel.js';
import { changeSaved, findPanel, type Panel, type Saved, type Status } from './saved.js';

function moved(saved: Saved, title: string, by: number): Saved {
  const panel = findPanel(saved, title);
  const at = saved.panels.indexOf(panel);
  return { ...saved, panels: saved.panels.toSpliced(at, 1).toSpliced(Math.max(0, at + by), 0, panel) };
}

export function Dashboard({ status, reload }: { readonly status: Status; readonly reload: () => void }): JSX.Element {
  const { view: saved } = status;
  const { params } = useRoute();
  const asked = { from: params.get('from') ?? '', to: params.get('to') ?? '' };
  const range = isValidRange(asked) ? asked : { from: saved.from, to: saved.to };
  const [round, setRound] = useState(0);
  const [isEditing, setEditing] = useState(false);
  const [dialog, setDialog] = useState<readonly [title: string, form: JSX.Element]>();
  const moving = useAction();
  // "Add to dashboard" offers the one that was open last.
  useEffect(() => store('sessionStorage', 'dashboard', saved.name), []);
  // A button loses the focus when its panel moves in the document.
  const focused = useRef<Element | null>(null);
  focused.current = document.activeElement;
  useLayoutEffect(() => {
    if (document.activeElement === document.body && focused.current instanceof HTMLElement) focused.current.focus();
  }, [saved.version]);

  const setRange = ({ from, to }: Partial<TimeRange>): void =>
    navigate(hrefOf(['dashboards', saved.name], { from, to }));
  const move = ({ title }: Panel, by: number): void =>
    moving.run((signal) => changeSaved(saved, (newest) => moved(newest, title, by), signal).finally(reload));
  const refresh = (): void => {
    setRound(round + 1);
    reload();
  };
  const closeDialog = (): void => {
    setDialog(undefined);
    reload();
  };
  const toolsOf = (panel: Panel): JSX.Element => (
    <div class="row panel-tools">
      <Button kind="quiet" small icon="left" label="Move earlier" onClick={() => move(panel, -1)} />
      <Button kind="quiet" small icon="right" label="Move later" onClick={() => move(panel, 1)} />
      <Button kind="quiet" small onClick={() => setDialog(['Change the panel', <EditPanel {...{ saved, panel }} />])}>
        Change
      </Button>
      <Button
        kind="quiet"
        small
        icon="close"
        label="Remove the panel"
        onClick={() => setDialog(['Remove the panel', <RemovePanel {...{ saved, panel }} />])}
      />
    </div>
  );
  const actions = (
    <div class="row wrap">
      {saved.locked && <Badge>Locked</Badge>}
      <CopyButton text={location.href} label="Copy the link" />
      <RangePicker view={range} onPick={setRange} />
      <Button onClick={refresh}>Refresh</Button>
      <Button onClick={() => setDialog(['Copy the dashboard', <CopyDashboard saved={saved} />])}>Make a copy</Button>
      <Button onClick={() => setDialog(['History', <Versions saved={saved} />])}>History</Button>
      {status.may_change && (
        <Button pressed={isEditing} onClick={() => setEditing(!isEditing)}>
          Edit
        </Button>
      )}
    </div>
  );
  return (
    <Page title={<Text value={saved.name} />} description={<Text value={saved.description} />} actions={actions}>
      {range !== asked && asked.from + asked.to !== '' && (
        <Notice tone="warn">The link’s time range is not valid, so this is the dashboard’s own.</Notice>
      )}
      {saved.panels.some(({ hidden }) => hidden) && (
        <p class="muted">To edit this dashboard, you need the right to read all of its topics. You can edit a copy.</p>
      )}
      {isEditing && (
        <div class="row wrap">
          <Button onClick={() => setDialog(['Settings', <EditSettings {...{ status, range }} />])}>Settings</Button>
          <p class="muted">
            Each change is saved at once, for everyone. Add panels in <a href={hrefOf(['explore'])}>Explore</a>.
            {status.from_file && ' This dashboard comes from a file, so export it again afterwards.'}
          </p>
        </div>
      )}
      {moving.error !== undefined && <ErrorNotice error={moving.error} />}
      <div class="panels">
        {saved.panels.map((panel, at) => (
          <PanelCard key={panel.hidden ? `\n${at}` : panel.title} {...{ panel, range, round }} onZoom={setRange}>
            {isEditing && toolsOf(panel)}
          </PanelCard>
        ))}
      </div>
      {dialog !== undefined && (
        <Dialog title={dialog[0]} onClose={closeDialog}>
          {dialog[1]}
        </Dialog>
      )}
    </Page>
  );
}
