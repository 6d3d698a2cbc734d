/** The inputs for a rule's durations, labels and annotations. */
import type { JSX } from 'preact';
import { useLayoutEffect, useRef } from 'preact/hooks';
import { Button, Field } from '../../ui/controls.js';
import { durationPattern, type Pair } from './draft.js';

interface DurationProps {
  readonly label: string;
  readonly hint: string;
  readonly value: string;
  readonly disabled?: boolean;
  readonly onChange: (value: string) => void;
}

export function DurationField({ label, hint, value, disabled, onChange }: DurationProps): JSX.Element {
  return (
    <Field label={label} hint={hint}>
      <input
        pattern={durationPattern}
        title="A duration such as 30s, 10m or 1h30m"
        placeholder={disabled ? '' : 'such as 10m'}
        disabled={disabled}
        value={disabled ? '' : value}
        onInput={(event) => onChange(event.currentTarget.value)}
      />
    </Field>
  );
}

const kinds = {
  label: { title: 'Labels', add: 'Add a label', example: ['severity', 'page'] },
  annotation: { title: 'Annotations', add: 'Add an annotation', example: ['summary', '{{ $value }} errors'] },
};

interface PairsProps {
  readonly kind: keyof typeof kinds;
  readonly pairs: readonly Pair[];
  readonly onChange: (pairs: readonly Pair[]) => void;
}

export function PairFields({ kind, pairs, onChange }: PairsProps): JSX.Element {
  const { title, add, example } = kinds[kind];
  const group = useRef<HTMLDivElement>(null);
  const count = useRef(pairs.length);
  // The focus goes to a new row, and is not lost with a removed one.
  useLayoutEffect(() => {
    const target = pairs.length > count.current ? '.pair:last-child input' : 'button';
    if (pairs.length !== count.current) group.current?.querySelector<HTMLElement>(target)?.focus();
    count.current = pairs.length;
  }, [pairs.length]);
  return (
    <div ref={group} class="field" role="group" aria-label={title}>
      <span class="row">
        <span class="grow">{title}</span>
        <Button kind="quiet" small icon="plus" onClick={() => onChange([...pairs, ['', '']])}>
          {add}
        </Button>
      </span>
      {pairs.map(([name, value], at) => (
        <div key={at} class="pair">
          <input
            class="mono"
            aria-label={`Key of ${kind} ${at + 1}`}
            placeholder={example[0]}
            required={value !== ''}
            autocapitalize="off"
            value={name}
            onInput={(event) => onChange(pairs.with(at, [event.currentTarget.value, value]))}
          />
          <textarea
            rows={1}
            aria-label={`Value of ${kind} ${at + 1}`}
            placeholder={example[1]}
            spellcheck={false}
            value={value}
            onInput={(event) => onChange(pairs.with(at, [name, event.currentTarget.value]))}
          />
          <Button
            kind="quiet"
            icon="close"
            label={`Remove ${kind} ${at + 1}`}
            onClick={() => onChange(pairs.toSpliced(at, 1))}
          />
        </div>
      ))}
    </div>
  );
}
