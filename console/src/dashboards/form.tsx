/** The parts that the dialogs share. */
import type { ComponentChildren, JSX } from 'preact';
import { useRef, useState } from 'preact/hooks';
import { useAction } from '../lib/use-action.js';
import { Button, Field } from '../ui/controls.js';
import { ErrorNotice } from '../ui/states.js';

interface FormProps {
  readonly action: string;
  readonly onSubmit: (signal: AbortSignal) => Promise<void>;
  /** Leaves the dialog open after a success. */
  readonly stays?: boolean;
  readonly children: ComponentChildren;
}

/** A form in a dialog. After a failure it keeps what was typed. */
export function Form({ action, onSubmit, stays = false, children }: FormProps): JSX.Element {
  const { run, error, isRunning } = useAction();
  const submit = (event: SubmitEvent): void => {
    event.preventDefault();
    const dialog = (event.target as HTMLElement).closest('dialog');
    run(async (signal) => {
      await onSubmit(signal);
      if (!stays) dialog?.close();
    });
  };
  return (
    <form class="stack" onSubmit={submit} aria-busy={isRunning}>
      {children}
      {error !== undefined && <ErrorNotice error={error} />}
      <Button kind="primary" type="submit">
        {isRunning ? 'Working…' : action}
      </Button>
    </form>
  );
}

interface InputProps {
  readonly label: string;
  readonly value: string;
  readonly onChange: (value: string) => void;
}

export function NameField({ label, value, onChange }: InputProps): JSX.Element {
  return (
    <Field label={label}>
      <input
        autofocus
        required
        maxLength={100}
        value={value}
        onInput={(event) => onChange(event.currentTarget.value)}
      />
    </Field>
  );
}

type Choices = readonly (readonly [value: string, label: string])[];

export const shows: Choices = Object.entries({ chart: 'Chart', count: 'Count', list: 'List' });

export function ChoiceField({
  label,
  value,
  onChange,
  choices,
}: InputProps & { readonly choices: Choices }): JSX.Element {
  return (
    <Field label={label}>
      <select value={value} onChange={(event) => onChange(event.currentTarget.value)}>
        {choices.map(([each, text]) => (
          <option key={each} value={each}>
            {text}
          </option>
        ))}
      </select>
    </Field>
  );
}

interface Draft<Value> {
  readonly draft: Value;
  readonly set: (change: Partial<Value>) => void;
  /** Adds the user's changes to the newest value. It throws once if someone else has changed one of those fields too. */
  readonly mergeInto: <Newest extends Value>(newest: Newest) => Newest;
}

export function useDraft<Value extends object>(initial: Value): Draft<Value> {
  const [base] = useState(initial);
  const [draft, setDraft] = useState(initial);
  const shown = useRef({ ...initial });
  const mergeInto: Draft<Value>['mergeInto'] = (newest) => {
    const changed = (Object.keys(base) as (keyof Value & string)[]).filter((key) => draft[key] !== base[key]);
    const clashes = changed.filter((key) => newest[key] !== shown.current[key] && newest[key] !== draft[key]);
    if (clashes.length === 0) return { ...newest, ...Object.fromEntries(changed.map((key) => [key, draft[key]])) };
    for (const key of clashes) shown.current[key] = newest[key];
    const theirs = clashes.map((key) => `${key} to "${String(newest[key])}"`).join(' and ');
    throw new Error(`Meanwhile someone has set ${theirs}. Save again to replace that.`);
  };
  return { draft, set: (change) => setDraft((now) => ({ ...now, ...change })), mergeInto };
}
