/** Explore's buttons that save its search, or add it to a dashboard. */
import type { JSX } from 'preact';
import { useState } from 'preact/hooks';
import { nameOf } from '../explore/time-range.js';
import type { View } from '../explore/view.js';
import { navigate } from '../lib/router.js';
import { stored } from '../lib/storage.js';
import { useLoad } from '../lib/use-load.js';
import { Button, CodeBlock, Dialog } from '../ui/controls.js';
import { Await, Notice } from '../ui/states.js';
import { Text, visible } from '../ui/text.js';
import { ChoiceField, Form, NameField, shows } from './form.js';
import { changeSaved, hrefOfSaved, linkOf, listSaved, normalName, panelOf, storedRange, withPanel } from './saved.js';
import type { Panel, Saved } from './saved.js';

/** @param onOpen makes the text in the search box a part of `view` */
export function KeepSearch({ view, onOpen }: { readonly view: View; readonly onOpen: () => void }): JSX.Element {
  const [dialog, setDialog] = useState<'Saved searches' | 'Add to dashboard'>();
  const open = (title: typeof dialog): void => {
    onOpen();
    setDialog(title);
  };
  return (
    <>
      <Button kind="quiet" small icon="bookmark" label="Save or open" onClick={() => open('Saved searches')}>
        <span class="wide-only">Save or open</span>
      </Button>
      <Button kind="quiet" small icon="grid" label="Add to dashboard" onClick={() => open('Add to dashboard')}>
        <span class="wide-only">Add to dashboard</span>
      </Button>
      {dialog !== undefined && (
        <Dialog title={dialog} onClose={() => setDialog(undefined)}>
          {dialog === 'Saved searches' ? <SaveSearch view={view} /> : <AddPanel view={view} />}
        </Dialog>
      )}
    </>
  );
}

/** `confirm` throws until the user has been told of exactly the panel that saving to `target` would replace. */
function useReplacing(target: string): { isAsked: boolean; confirm: (old: Panel | undefined, what: string) => void } {
  const [told, setTold] = useState<{ readonly target: string; readonly panel: string }>();
  const isAsked = told?.target === target;
  const confirm = (old: Panel | undefined, what: string): void => {
    if (old === undefined || (isAsked && told.panel === JSON.stringify(old))) return;
    setTold({ target, panel: JSON.stringify(old) });
    throw new Error(`There is already ${what}, which searches for ${old.query === '' ? 'all records' : old.query}.`);
  };
  return { isAsked, confirm };
}

/** Only the server knows every way in which a query names a topic, so the sentence for such a query holds either way. */
function audienceOf({ topic, filters, text }: View): string {
  if (topic !== '' || filters.some(({ name, isExcluded, isInLine }) => name === 'topic' && !isExcluded && !isInLine))
    return 'Only readers of this topic will see the query.';
  return text.includes('topic')
    ? 'Only those who may read every topic that the query asks for will see it. If it asks for none, every reader may.'
    : 'Every reader may see the query. Choose a topic to limit that.';
}

function SaveSearch({ view }: { readonly view: View }): JSX.Element {
  const [name, setName] = useState('');
  const [link, setLink] = useState<string>();
  const { isAsked, confirm } = useReplacing(name);
  const searches = useLoad(
    async (signal) => (await listSaved(signal)).filter((each) => each.view.kind === 'search'),
    [],
  );
  const save = async (signal: AbortSignal): Promise<void> => {
    const target = { kind: 'search', name: normalName(name) } as const;
    const panel = await panelOf(view, '', view.tab === 'patterns' ? 'patterns' : 'list', signal);
    const replace = (newest: Saved): Saved => {
      confirm(newest.panels[0], 'a search of this name');
      return {
        ...newest,
        ...storedRange(view),
        panels: [panel],
      };
    };
    setLink(undefined);
    await changeSaved(target, replace, signal, view);
    setLink(linkOf(hrefOfSaved(target)));
    setName('');
    searches.reload();
  };
  return (
    <>
      <Form action={isAsked ? 'Replace it' : 'Save'} onSubmit={save} stays>
        <NameField label="Save this search as" value={name} onChange={setName} />
        <p class="muted">
          {nameOf(view)}. {audienceOf(view)}
        </p>
      </Form>
      {link !== undefined && <Notice tone="good">Saved. This link opens it:</Notice>}
      {link !== undefined && <CodeBlock code={link} />}
      <Await loaded={searches}>
        {(all) => (
          <nav class="stack saved-links" aria-label="Saved searches">
            {all.map((each) => (
              <a key={each.view.name} href={hrefOfSaved(each.view)}>
                <Text value={each.view.name} />
              </a>
            ))}
          </nav>
        )}
      </Await>
    </>
  );
}

function AddPanel({ view }: { readonly view: View }): JSX.Element {
  const [title, setTitle] = useState(normalName(view.graph || view.text || view.topic || 'All records').slice(0, 100));
  const [show, setShow] = useState('chart');
  const [chosen, setChosen] = useState(stored('sessionStorage', 'dashboard') ?? '');
  const [newName, setNewName] = useState('');
  const listed = useLoad(listSaved, []);
  const names = (listed.data ?? []).flatMap((each) =>
    each.view.kind === 'dashboard' && each.may_change ? [each.view.name] : [],
  );
  const existing = names.includes(chosen) ? chosen : '';
  const target = { kind: 'dashboard', name: existing || normalName(newName) } as const;
  const { isAsked, confirm } = useReplacing(`${target.name}\n${title}`);
  const add = (newest: Saved, panel: Panel): Saved => {
    const old = newest.panels.find((each) => each.title === panel.title);
    confirm(old, 'a panel of this title');
    return old === undefined
      ? { ...newest, panels: [...newest.panels, panel] }
      : withPanel(newest, old, { ...panel, width: old.show === show ? old.width : 0 });
  };
  const save = async (signal: AbortSignal): Promise<void> => {
    const panel = await panelOf(view, normalName(title), show, signal);
    // A new dashboard must not stay at the minutes that the user has zoomed in on.
    await changeSaved(target, (newest) => add(newest, panel), signal, view.to === '' ? view : { from: '1h', to: '' });
    navigate(hrefOfSaved(target));
  };
  const choices = [...names, ''].map((name) => [name, visible(name) || 'A new dashboard'] as const);
  return (
    <Form action={isAsked ? 'Replace it' : 'Add'} onSubmit={save}>
      <NameField label="Title" value={title} onChange={setTitle} />
      <ChoiceField label="Show as" value={show} choices={shows} onChange={setShow} />
      <Await loaded={listed}>
        {() => <ChoiceField label="Add to" value={existing} choices={choices} onChange={setChosen} />}
      </Await>
      {existing === '' && <NameField label="Name of the dashboard" value={newName} onChange={setNewName} />}
      <p class="muted">{audienceOf(view)}</p>
    </Form>
  );
}
