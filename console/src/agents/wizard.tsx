/** Makes a pipeline: from sample lines to a parser, its fields, and a group of agents. */
import type { JSX } from 'preact';
import { useState } from 'preact/hooks';
import { api } from '../lib/api.js';
import { hrefOf } from '../lib/router.js';
import { useAction } from '../lib/use-action.js';
import { Button, CodeBlock, Field } from '../ui/controls.js';
import { Card, Page } from '../ui/layout.js';
import { ErrorNotice, Notice } from '../ui/states.js';
import { Text, visible } from '../ui/text.js';
import type { Pipeline } from './agents.js';
import { agentCommandOf, blankDraft, definitionOf, detectedTime, parserOf, type Draft } from './draft.js';
import { definitionText } from './pipelines-card.js';
import { fieldNamesOf, Preview, usePreview } from './preview.js';

interface WizardProps {
  readonly groups: readonly string[];
  readonly pipelines: readonly Pipeline[];
}

interface Bound {
  readonly value: string;
  readonly spellcheck: boolean;
  readonly autocapitalize: 'off';
  readonly onInput: (event: { readonly currentTarget: { readonly value: string } }) => void;
}

interface StepProps {
  readonly draft: Draft;
  /** The properties of the input for this part of the draft. */
  readonly bind: (key: keyof Draft) => Bound;
}

const title = (
  <>
    <a href={hrefOf(['agents'])}>Agents</a> <span class="faint">/</span> New pipeline
  </>
);

const options = (choices: readonly (readonly [value: string, label: string])[]): JSX.Element[] =>
  choices.map(([value, label]) => (
    <option key={value} value={value}>
      {label}
    </option>
  ));

export function Wizard({ groups, pipelines }: WizardProps): JSX.Element {
  const [draft, setDraft] = useState<Draft>(blankDraft);
  const [applied, setApplied] = useState<Pipeline>();
  const preview = usePreview(draft);
  const { isRunning, error, run } = useAction();
  const bind: StepProps['bind'] = (key) => ({
    value: draft[key],
    spellcheck: false,
    autocapitalize: 'off',
    onInput: ({ currentTarget: { value } }) => setDraft((last) => ({ ...last, [key]: value })),
  });
  if (applied !== undefined) return <Applied pipeline={applied} draft={draft} />;
  const definition = definitionOf(draft);
  const replaced = pipelines.find(({ name }) => name === definition.name);
  const submit = (event: Event): void => {
    event.preventDefault();
    run(async () => {
      const answer = await api<{ pipelines: Pipeline[] }>('/v1/pipelines', { json: { pipelines: [definition] } });
      setApplied(answer.pipelines[0]);
    });
  };
  return (
    <Page title={title}>
      <form class="wizard" onSubmit={submit}>
        <Card title="1. Paste sample lines">
          <textarea aria-label="Sample lines" rows={7} wrap="off" placeholder="Lines of your log" {...bind('sample')} />
        </Card>
        <Card title="2. Choose a parser">
          <Parsing draft={draft} bind={bind} fieldNames={fieldNamesOf(preview.data)} />
        </Card>
        <div class="wizard-preview">
          <Preview loaded={preview} />
        </div>
        <Card title="3. Attach it to a group">
          <Attachment draft={draft} bind={bind} groups={groups} />
          {replaced !== undefined && (
            <Notice tone="warn">
              A pipeline of this name exists, for <Text value={replaced.groups.join(', ')} />. This would be its next
              version.
            </Notice>
          )}
          {error !== undefined && <ErrorNotice error={error} />}
          <Button kind="primary" type="submit" disabled={isRunning}>
            {replaced === undefined ? 'Create pipeline' : 'Replace pipeline'}
          </Button>
        </Card>
      </form>
    </Page>
  );
}

function Parsing({ draft, bind, fieldNames }: StepProps & { readonly fieldNames: readonly string[] }): JSX.Element {
  const parser = parserOf(draft);
  const timeFields = [...new Set(parser === 'none' ? [] : [...fieldNames, draft.timeField])].filter(
    (name) => name !== '' && name !== detectedTime,
  );
  const hasTimeField = timeFields.includes(draft.timeField);
  const hasTime = hasTimeField || draft.timeField === detectedTime;
  const isAccessLog = parser === 'nginx' || parser === 'apache';
  return (
    <>
      <div class="wizard-fields">
        <Field label="Parser">
          <select {...bind('parser')} value={parser}>
            {options([
              ['none', 'None: plain lines'],
              ['json', 'JSON'],
              ['logfmt', 'logfmt'],
              ['csv', 'CSV'],
              ['nginx', 'nginx access log'],
              ['apache', 'Apache access log'],
              ['syslog', 'Syslog file'],
              ['regex', 'Regular expression'],
            ])}
          </select>
        </Field>
        {parser !== 'csv' && (
          <Field label="Join lines">
            <select {...bind('multiline')}>
              {options([
                ['', 'No: one record per line'],
                ['java', 'Java stack traces'],
                ['python', 'Python tracebacks'],
                ['go', 'Go panics'],
                ['start', 'By a first line’s pattern'],
              ])}
            </select>
          </Field>
        )}
      </div>
      {parser === 'regex' && (
        <Field label="Pattern" hint="RE2 syntax. Each named group becomes a field.">
          <input class="mono" required placeholder="^(?<at>\S+) (?<level>\w+) (?<message>.*)" {...bind('pattern')} />
        </Field>
      )}
      {isAccessLog && (
        <Field label="Format" hint={`Paste your ${parser === 'nginx' ? 'log_format' : 'LogFormat'} if it differs.`}>
          <textarea rows={2} placeholder="combined" {...bind('format')} />
        </Field>
      )}
      {parser === 'csv' && (
        <Field label="Columns" hint="Comma-separated. If empty, each file’s header names the fields.">
          <input {...bind('columns')} />
        </Field>
      )}
      {parser !== 'csv' && draft.multiline === 'start' && (
        <Field label="First line" hint="A matching line starts a record. Other lines continue it.">
          <input class="mono" required placeholder="^\d{4}-\d\d-\d\d" {...bind('start')} />
        </Field>
      )}
      <Field label="Event time">
        <select {...bind('timeField')} value={hasTime ? draft.timeField : ''}>
          {options([
            ['', isAccessLog || parser === 'syslog' ? 'The time in the line' : 'When the record is stored'],
            [detectedTime, 'Detect it in each line'],
            ...timeFields.map((name) => [name, `The field ${visible(name, 80)}`] as const),
          ])}
        </select>
      </Field>
      {hasTime && (
        <div class="wizard-fields">
          {hasTimeField && (
            <Field label="Layout" hint="Common layouts are detected.">
              <input class="mono" placeholder="%d.%m.%Y %H:%M:%S" {...bind('layout')} />
            </Field>
          )}
          <Field label="Zone" hint="For times without a zone. Default: the agent’s zone.">
            <input placeholder="Europe/Berlin" {...bind('zone')} />
          </Field>
        </div>
      )}
    </>
  );
}

function Attachment({ draft, bind, groups }: StepProps & { readonly groups: readonly string[] }): JSX.Element {
  return (
    <>
      <div class="wizard-fields">
        <Field label="Name">
          <input required {...bind('name')} />
        </Field>
        <Field label="Topic">
          <input placeholder={draft.name.trim() || 'As the name'} {...bind('topic')} />
        </Field>
        <Field label="Groups" hint="Comma-separated. A new name creates a group.">
          <input required list="known-groups" autocomplete="off" {...bind('groups')} />
        </Field>
        <Field label="Read from">
          <select {...bind('source')}>
            {options([
              ['files', 'Files'],
              ['containers', 'Output of containers'],
            ])}
          </select>
        </Field>
      </div>
      <datalist id="known-groups">{options(groups.map((group) => [group, visible(group)]))}</datalist>
      {draft.source === 'files' ? (
        <Field label="Paths" hint="On the agents’ machines, one per line. Wildcards: * and **.">
          <textarea required rows={2} placeholder="/var/log/app/*.log" {...bind('paths')} />
        </Field>
      ) : (
        <Field label="Container names" hint="Comma-separated; * is a wildcard. If empty, all are read.">
          <input {...bind('containers')} />
        </Field>
      )}
    </>
  );
}

function Applied({ pipeline, draft }: { readonly pipeline: Pipeline; readonly draft: Draft }): JSX.Element {
  const { name, version, groups, definition } = pipeline;
  return (
    <Page title={title}>
      <Notice tone="good">
        <Text value={`Version ${version} of ${name} is attached to ${groups.join(', ')}.`} /> Running agents get it
        within seconds.
      </Notice>
      <Card
        title="Start an agent"
        description="On each machine without an agent, with --address for this cluster. Existing agents need this --allow-path too."
      >
        <CodeBlock code={agentCommandOf(draft)} />
      </Card>
      <Card title="The pipeline as a file" description="For version control, and for logboom pipeline apply.">
        <CodeBlock code={definitionText({ ...definition, groups })} />
      </Card>
      <div class="row">
        <a class="button primary" href={hrefOf(['agents'])}>
          See the agents
        </a>
        <a class="button" href={hrefOf(['explore'], { topic: definitionOf(draft).topic, from: 'all' })}>
          Explore the topic
        </a>
      </div>
    </Page>
  );
}
