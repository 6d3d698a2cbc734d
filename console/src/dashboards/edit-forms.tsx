/** The forms that change a dashboard. Each applies its change to the newest version. */
import type { JSX } from 'preact';
import { useState } from 'preact/hooks';
import { compile } from '../explore/compile.js';
import { nameOf, presets, type TimeRange } from '../explore/time-range.js';
import { navigate } from '../lib/router.js';
import { Field } from '../ui/controls.js';
import { Text } from '../ui/text.js';
import { ChoiceField, Form, NameField, shows, useDraft } from './form.js';
import { changeSaved, findPanel, hrefOfSaved, normalName, storedRange, withPanel } from './saved.js';
import type { Panel, Saved, Status } from './saved.js';

const widths = Object.entries({ 1: 'A quarter', 2: 'Half', 3: 'Three quarters', 4: 'Full' });

interface PanelFormProps {
  readonly saved: Saved;
  readonly panel: Panel;
}

export function EditPanel({ saved, panel }: PanelFormProps): JSX.Element {
  const { draft, set, mergeInto } = useDraft(panel);
  const edit = (newest: Saved): Saved => {
    const old = findPanel(newest, panel.title);
    return withPanel(newest, old, mergeInto(old));
  };
  return (
    <Form
      action="Save"
      onSubmit={(signal) => compile(draft.query, signal).then(() => changeSaved(saved, edit, signal))}
    >
      <NameField label="Title" value={draft.title} onChange={(title) => set({ title })} />
      <Field
        label="Query"
        hint="To change its filters or columns, open it in Explore and add it again under this title."
      >
        <textarea
          rows={3}
          spellcheck={false}
          value={draft.query}
          onInput={(event) => set({ query: event.currentTarget.value })}
        />
      </Field>
      <Field label="Topic">
        <input
          placeholder="All topics"
          value={draft.topic}
          onInput={(event) => set({ topic: event.currentTarget.value })}
        />
      </Field>
      <ChoiceField label="Show as" value={draft.show} choices={shows} onChange={(show) => set({ show })} />
      <ChoiceField
        label="Width"
        value={String(draft.width)}
        choices={widths}
        onChange={(width) => set({ width: Number(width) })}
      />
    </Form>
  );
}

export function RemovePanel({ saved, panel }: PanelFormProps): JSX.Element {
  const remove = (newest: Saved): Saved => {
    const old = findPanel(newest, panel.title);
    if (JSON.stringify(old) !== JSON.stringify(panel))
      throw new Error('Someone has changed the panel meanwhile. Close this dialog to see it.');
    if (newest.panels.length === 1)
      throw new Error('This is the last panel. Delete the dashboard in the list instead.');
    return { ...newest, panels: newest.panels.filter((each) => each !== old) };
  };
  return (
    <Form action="Remove" onSubmit={(signal) => changeSaved(saved, remove, signal)}>
      <p>
        This removes <Text value={`"${panel.title}"`} /> for everyone.
      </p>
    </Form>
  );
}

export function EditSettings({ status, range }: { readonly status: Status; readonly range: TimeRange }): JSX.Element {
  // The range is one field, so that no merge joins the start of one range with the end of another.
  const textOf = ({ from, to }: TimeRange): string => `${from} ${to}`.trim();
  const settingsOf = (saved: Saved) => ({ description: saved.description, locked: saved.locked, range: textOf(saved) });
  const { draft, set, mergeInto } = useDraft(settingsOf(status.view));
  const edit = (newest: Saved): Saved => {
    const { range: text, ...same } = mergeInto(settingsOf(newest));
    const [from = '', to = ''] = text.split(' ');
    return { ...newest, ...same, from, to };
  };
  const ranges = new Map([status.view, storedRange(range)].map((each) => [textOf(each), nameOf(each)]));
  return (
    <Form action="Save" onSubmit={(signal) => changeSaved(status.view, edit, signal)}>
      <Field label="Description">
        <input
          autofocus
          maxLength={500}
          value={draft.description}
          onInput={(event) => set({ description: event.currentTarget.value })}
        />
      </Field>
      <ChoiceField
        label="Opens with"
        value={draft.range}
        choices={[...new Map([...presets, ...ranges])]}
        onChange={(text) => set({ range: text })}
      />
      {status.may_delete && status.changed_by !== '' && (
        <label class="row">
          <input type="checkbox" checked={draft.locked} onChange={() => set({ locked: !draft.locked })} />
          Only its owner and administrators may change it
        </label>
      )}
    </Form>
  );
}

export function CopyDashboard({ saved }: { readonly saved: Saved }): JSX.Element {
  const [name, setName] = useState(`${saved.name.slice(0, 93)} (copy)`);
  const panels = saved.panels.filter(({ hidden }) => !hidden);
  const fill = (newest: Saved): Saved => {
    if (newest.version !== '') throw new Error('There is already a dashboard of this name. Choose another.');
    return { ...newest, description: saved.description, panels };
  };
  const copy = async (signal: AbortSignal): Promise<void> => {
    const target = { kind: saved.kind, name: normalName(name) };
    await changeSaved(target, fill, signal, saved);
    navigate(hrefOfSaved(target));
  };
  return (
    <Form action="Save the copy" onSubmit={copy}>
      <NameField label="Name" value={name} onChange={setName} />
      {panels.length < saved.panels.length && <p class="muted">The copy lacks the panels that you may not read.</p>}
    </Form>
  );
}
