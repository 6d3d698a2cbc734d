/** The form that makes a rule of a search, or edits a stored one. */
import './alert-dialog.css';
import type { JSX } from 'preact';
import { useRef, useState } from 'preact/hooks';
import { consoleNamespace, saveRule, type Rule, type StoredRule } from '../../alerts/alerts.js';
import { counted } from '../../lib/format.js';
import { hrefOf, navigate } from '../../lib/router.js';
import { session } from '../../lib/session.js';
import { useAction } from '../../lib/use-action.js';
import { Button, CodeBlock, Dialog, Field } from '../../ui/controls.js';
import { ErrorNotice, Notice } from '../../ui/states.js';
import { Text } from '../../ui/text.js';
import { Mistake } from '../box/pointer.js';
import { compile, useCompiled } from '../compile.js';
import type { Compiled } from '../logql.js';
import type { View } from '../view.js';
import { draftOf, requireUniqueKeys, ruleOf, type Draft } from './draft.js';
import { expressionOf, partsOfCount, windows, type Condition, type Scope } from './expression.js';
import { PastFirings } from './past-firings.js';
import { DurationField, PairFields } from './rule-fields.js';

const anyLine: Condition = { type: 'any', threshold: 10, window: '5m' };

export function AlertDialog({ view, onClose }: { readonly view: View; readonly onClose: () => void }): JSX.Element {
  return (
    <Dialog title="Alert on this search" onClose={onClose}>
      <RuleForm before={{ alert: '', expr: view.text }} scope={view} onSaved={() => navigate(hrefOf(['alerts']))} />
    </Dialog>
  );
}

export function EditDialog({
  stored,
  onClose,
}: {
  readonly stored: StoredRule;
  readonly onClose: () => void;
}): JSX.Element {
  return (
    <Dialog title="Edit the rule" onClose={onClose}>
      <RuleForm
        before={stored.rule}
        stored={stored}
        scope={{ topic: '', filters: [], isStored: true }}
        onSaved={onClose}
      />
    </Dialog>
  );
}

interface FormProps {
  readonly before: Rule;
  readonly stored?: StoredRule;
  readonly scope: Scope;
  readonly onSaved: () => void;
}

function RuleForm({ before, stored, scope, onSaved }: FormProps): JSX.Element {
  const [count] = useState(() => stored && partsOfCount(before.expr));
  const firstText = count?.text ?? before.expr;
  const [draft, setDraft] = useState<Draft>(() => ({ ...draftOf(before), text: firstText }));
  const change = (part: Partial<Draft>): void => setDraft({ ...draft, ...part });
  // A stored query is LogQL whatever it looks like. It stays as it is, so that the rule keeps its alerts.
  const untouched: Compiled | undefined =
    stored && draft.text === firstText
      ? { mode: count || stored.kind === 'log' ? 'logql' : 'metric', query: firstText, words: [], parses_lines: false }
      : undefined;
  const loaded = useCompiled(untouched ? '' : draft.text);
  // The last answer stays while the user types.
  const last = useRef<Compiled | undefined>(undefined);
  const compiled = (last.current = untouched ?? loaded.data ?? last.current);
  const isMetric = compiled?.mode === 'metric';
  const [chosen, setChosen] = useState(count?.condition);
  const conditionFor = (of: Compiled | undefined): Condition => {
    if (of?.mode !== 'metric') return chosen ?? anyLine;
    // A stored metric query has its threshold in its text, where a second one could not lower it.
    return stored ? anyLine : (chosen ?? { ...anyLine, type: 'above', threshold: 0 });
  };
  const canWait = (of: Compiled | undefined): boolean => of?.mode === 'metric' || conditionFor(of).type === 'above';
  const ruleFor = (of: Compiled): Rule => {
    const condition = conditionFor(of);
    const expr =
      untouched && (count ? condition === count.condition : condition.type === 'any')
        ? before.expr
        : expressionOf(of, scope, condition);
    return ruleOf(before, draft, expr, canWait(of));
  };
  const rule = compiled && loaded.error === undefined ? ruleFor(compiled) : undefined;

  const [takenName, setTakenName] = useState<string>();
  const isTaken = takenName === draft.name;
  const { isRunning, error, run } = useAction();
  const submit = (event: SubmitEvent): void => {
    event.preventDefault();
    run(async (signal) => {
      requireUniqueKeys(draft);
      const saved = ruleFor(untouched ?? (await compile(draft.text, signal)));
      if (!(await saveRule(saved, { stored, mayReplace: isTaken }, signal))) return setTakenName(draft.name);
      // Closing gives the focus back.
      (event.target as HTMLElement).closest('dialog')?.close();
      onSaved();
    });
  };
  return (
    <form class="stack rule-form" onSubmit={submit}>
      <Field label="Name">
        <input
          required
          autofocus
          pattern=".*\S.*"
          maxLength={256}
          value={draft.name}
          onInput={(event) => change({ name: event.currentTarget.value })}
        />
      </Field>
      <Field label="Search or LogQL">
        <textarea
          rows={2}
          required={stored !== undefined}
          spellcheck={false}
          autocapitalize="off"
          value={draft.text}
          onInput={(event) => change({ text: event.currentTarget.value })}
        />
      </Field>
      {!(stored && isMetric) && (
        <ConditionFields key={isMetric} isMetric={isMetric} condition={conditionFor(compiled)} onChange={setChosen} />
      )}
      {loaded.error !== undefined && (
        <>
          <ErrorNotice error={loaded.error} />
          <Mistake text={draft.text} error={loaded.error} />
        </>
      )}
      {rule !== undefined && rule.expr.trim() !== draft.text.trim() && <CodeBlock code={rule.expr} />}
      <div class="durations">
        <DurationField
          label="Pending for"
          hint={canWait(compiled) ? 'It must hold this long to fire.' : 'A matching line fires at once.'}
          disabled={!canWait(compiled)}
          value={draft.pendingFor}
          onChange={(pendingFor) => change({ pendingFor })}
        />
        <DurationField
          label="Keep firing for"
          hint={canWait(compiled) ? 'By default it resolves at once.' : 'By default 5m after the last line.'}
          value={draft.keepFiringFor}
          onChange={(keepFiringFor) => change({ keepFiringFor })}
        />
      </div>
      <PairFields kind="label" pairs={draft.labels} onChange={(labels) => change({ labels })} />
      <PairFields kind="annotation" pairs={draft.annotations} onChange={(annotations) => change({ annotations })} />
      {rule !== undefined && (
        <PastFirings
          namespace={stored?.of.namespace}
          group={{ ...stored?.of.group, name: '', rules: [{ ...rule, alert: '', annotations: {} }] }}
        />
      )}
      {stored !== undefined && (
        <p class="muted">
          A new name, query or label resolves the rule’s alerts.
          {stored.of.namespace !== consoleNamespace &&
            ' If the rule came from a file, applying that again undoes this edit.'}
        </p>
      )}
      <footer class="stack">
        {stored && rule && <SideEffects stored={stored} rule={rule} isMetric={canWait(compiled)} />}
        {error !== undefined && <ErrorNotice error={error} />}
        {isTaken && (
          <Notice tone="warn">
            There is a rule “<Text value={draft.name} />” already. Choose another name, or replace it.
          </Notice>
        )}
        <div class="row">
          {/* Enter presses only the first button, so it never replaces a rule. */}
          <Button kind="primary" type="submit" disabled={isRunning || isTaken || loaded.error !== undefined}>
            Save the rule
          </Button>
          {isTaken && (
            <Button type="submit" disabled={isRunning}>
              Replace it
            </Button>
          )}
        </div>
      </footer>
    </form>
  );
}

interface SideEffectsProps {
  readonly stored: StoredRule;
  readonly rule: Rule;
  readonly isMetric: boolean;
}

/** Says what an edit does that the user may not have meant. */
function SideEffects({ stored, rule, isMetric }: SideEffectsProps): JSX.Element | null {
  const namesTopic = ({ expr }: Rule): boolean => /\btopic\s*=/.test(expr);
  const effects = [
    namesTopic(stored.rule) &&
      !namesTopic(rule) &&
      'The query no longer names a topic, so it watches all. Add topic:NAME.',
    stored.kind === 'metric' && !isMetric && 'The rule now fires at once on any matching line.',
    session.value.token !== undefined &&
      `Saving applies the group of ${counted(stored.of.rules.length, 'rule')} again. It then watches only topics that your token may read.`,
  ].filter(Boolean);
  return effects.length === 0 ? null : <Notice tone="warn">{effects.join(' ')}</Notice>;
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
