/** Makes a rule of the search. Each is a group of its own, with its name. */
import './alert-dialog.css';
import type { JSX } from 'preact';
import { useState } from 'preact/hooks';
import { api } from '../../lib/api.js';
import { hrefOf, navigate } from '../../lib/router.js';
import { useAction } from '../../lib/use-action.js';
import { Button, CodeBlock, Dialog, Field } from '../../ui/controls.js';
import { ErrorNotice, Notice } from '../../ui/states.js';
import { Text } from '../../ui/text.js';
import { modeOf } from '../logql.js';
import type { View } from '../view.js';
import { expressionOf, type Condition } from './expression.js';
import { PastFirings } from './past-firings.js';

const namespace = 'console';
const windows = { '1m': '1 minute', '5m': '5 minutes', '15m': '15 minutes', '1h': '1 hour' };

/** Answers what has happened to the group, or would. */
async function apply(name: string, expr: string, isDryRun: boolean, signal: AbortSignal): Promise<string | undefined> {
  const json = { namespace, groups: [{ name, rules: [{ alert: name, expr }] }], dry_run: isDryRun };
  return (await api<{ changes: { change: string }[] }>('/v1/rules', { json, signal })).changes[0]?.change;
}

export function AlertDialog({ view, onClose }: { readonly view: View; readonly onClose: () => void }): JSX.Element {
  const isMetric = modeOf(view.text) === 'metric';
  const [typed, setTyped] = useState('');
  const [condition, setCondition] = useState<Condition>({
    type: isMetric ? 'above' : 'any',
    threshold: isMetric ? 0 : 10,
    window: '5m',
  });
  const [takenName, setTakenName] = useState<string>();
  const { isRunning, error, run } = useAction();
  const name = typed.trim();
  const expr = expressionOf(view, condition);
  const save = (mayReplace: boolean): void =>
    run(async (signal) => {
      if (!mayReplace && (await apply(name, expr, true, signal)) === 'updated') return setTakenName(name);
      await apply(name, expr, false, signal);
      navigate(hrefOf(['alerts']));
    });
  const submit = (event: SubmitEvent): void => {
    event.preventDefault();
    save(false);
  };
  return (
    <Dialog title="Alert on this search" onClose={onClose}>
      <form class="stack" onSubmit={submit}>
        <Field label="Name">
          <input
            required
            autofocus
            pattern=".*\S.*"
            maxLength={256}
            value={typed}
            onInput={(event) => setTyped(event.currentTarget.value)}
          />
        </Field>
        <ConditionFields isMetric={isMetric} condition={condition} onChange={setCondition} />
        <CodeBlock code={expr} />
        <PastFirings expr={expr} />
        {error !== undefined && <ErrorNotice error={error} />}
        {takenName === name && (
          <Notice tone="warn">
            There is a rule “<Text value={name} />” already. Choose another name, or replace it.
          </Notice>
        )}
        <div class="row">
          <Button kind="primary" type="submit" disabled={isRunning || takenName === name}>
            Save the rule
          </Button>
          {takenName === name && (
            <Button disabled={isRunning} onClick={() => save(true)}>
              Replace it
            </Button>
          )}
        </div>
      </form>
    </Dialog>
  );
}

interface ConditionProps {
  readonly isMetric: boolean;
  readonly condition: Condition;
  readonly onChange: (condition: Condition) => void;
}

function ConditionFields({ isMetric, condition, onChange }: ConditionProps): JSX.Element {
  const [threshold, setThreshold] = useState(String(condition.threshold));
  const typeThreshold = ({ value, valueAsNumber }: HTMLInputElement): void => {
    setThreshold(value);
    if (Number.isFinite(valueAsNumber)) onChange({ ...condition, threshold: valueAsNumber });
  };
  return (
    <div class="alert-condition">
      <Field label="Fire on">
        <select
          value={condition.type}
          onChange={(event) => onChange({ ...condition, type: event.currentTarget.value as Condition['type'] })}
        >
          <option value="any">{isMetric ? 'any series' : 'any matching line'}</option>
          <option value="above">{isMetric ? 'a high value' : 'many lines'}</option>
        </select>
      </Field>
      {condition.type === 'above' && (
        <Field label="More than">
          <input
            type="number"
            required
            {...(isMetric ? { step: 'any' } : { min: 0 })}
            value={threshold}
            onInput={(event) => typeThreshold(event.currentTarget)}
          />
        </Field>
      )}
      {condition.type === 'above' && !isMetric && (
        <Field label="Within">
          <select
            value={condition.window}
            onChange={(event) => onChange({ ...condition, window: event.currentTarget.value })}
          >
            {Object.entries(windows).map(([value, name]) => (
              <option key={value} value={value}>
                {name}
              </option>
            ))}
          </select>
        </Field>
      )}
    </div>
  );
}
