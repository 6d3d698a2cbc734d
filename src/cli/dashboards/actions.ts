/** Implements the subcommands of `logboom dashboard`. */
import { stringify } from 'yaml';
import type { LogboomClient, SavedView, ViewChange, ViewStatus } from '../../client/index.js';
import { isLogboomError, LogboomError } from '../../lib/base/errors.js';
import type { ConfigField } from '../../server/pipelines/field.js';
import { readYamlDocuments } from '../../server/pipelines/yaml-file.js';
import { describeView, readView, writtenView, type ViewName } from '../../services/dashboards/written.js';
import { compileText } from '../../services/query/language/compile.js';
import { printEscaped } from '../alerts/views.js';
import type { Action } from '../common/action.js';
import type { CommandContext } from '../common/context.js';
import { setHint } from '../common/failure.js';
import { readFileArgument } from '../common/file-argument.js';
import { escapeControls, escapeQuotedControls, formatTable, formatTime } from '../common/format.js';
import type { CommandIo } from '../common/io.js';

type ViewAction = Action<{ readonly search?: boolean; readonly force?: boolean; readonly dryRun?: boolean }>;

export const list: ViewAction = async ({ views }, context) => {
  const found = await views.list({ signal: context.signal });
  const rows = found.map(({ view, owner, changedBy, changedUnixMs }) =>
    [view.name, view.kind, owner || '-', formatTime(changedUnixMs), changedBy || '-'].map(escapeControls),
  );
  if (context.format === 'json') for (const status of found) await printEscaped(context, status, []);
  else if (found.length === 0) context.note('no dashboards or saved searches; see `logboom dashboard apply --help`');
  else await context.output.write(formatTable(['NAME', 'KIND', 'OWNER', 'CHANGED', 'BY'], rows, context.columns));
};

export const apply: ViewAction = async ({ views }, context, files, { force, dryRun = false }) => {
  const read = await readViewFiles(files, context.io);
  for (const change of await views.apply(read, { fromFile: true, force, dryRun, signal: context.signal }))
    await printChange(context, change, dryRun);
};

/** Without names, all views are chosen. */
async function chosenViews(
  { views }: LogboomClient,
  { signal }: CommandContext,
  names: readonly string[],
  search = false,
): Promise<ViewName[]> {
  return names.length > 0
    ? [...new Set(names)].map((name) => ({ kind: search ? 'search' : 'dashboard', name }))
    : (await views.list({ signal })).map(({ view }) => view).filter(({ kind }) => !search || kind === 'search');
}

export const print: ViewAction = async (client, context, names, { search }) => {
  const { signal } = context;
  const chosen = await chosenViews(client, context, names, search);
  if (chosen.length === 0) throw new LogboomError('VIEW_NOT_FOUND', 'there is nothing to export');
  const file: { dashboards?: object[]; searches?: object[] } = {};
  const skipped: string[] = [];
  for (const { kind, name } of chosen) {
    const { view } = await client.views.get(kind, name, { signal });
    if (view.panels.some(({ hidden }) => hidden)) skipped.push(describeView(view));
    else (file[kind === 'search' ? 'searches' : 'dashboards'] ??= []).push(writtenView(view));
  }
  // Both formats put text with control characters in double quotes, but leave some of those characters unescaped.
  const text = context.format === 'json' ? `${JSON.stringify(file)}\n` : stringify(file, { lineWidth: 0 });
  await context.output.write(text.replaceAll(/[\x7f-\x9f]/g, escapeQuotedControls));
  if (skipped.length > 0)
    throw new LogboomError(
      'PERMISSION_DENIED',
      `the export lacks ${skipped.join(', ')}, because the token may not read every panel's topic`,
    );
};

export const history: ViewAction = async (client, context, names, { search }) => {
  const found: ViewStatus[] = [];
  for (const { kind, name } of await chosenViews(client, context, names, search))
    found.push(...(await client.views.history(kind, name, { signal: context.signal })));
  const rows = found.map(({ view: { name, version, panels }, changedBy, changedUnixMs }) => {
    const titles = panels.map(({ hidden, title, query }) => (hidden ? '(hidden)' : title || query));
    return [version, name, formatTime(changedUnixMs), changedBy || '-', titles.join(', ')].map(escapeControls);
  });
  if (context.format === 'json') for (const status of found) await printEscaped(context, status, []);
  else await context.output.write(formatTable(['VERSION', 'NAME', 'SAVED', 'BY', 'PANELS'], rows, context.columns));
};

export const rollback: ViewAction = async ({ views }, context, [name = '', version = ''], { search }) => {
  const { signal } = context;
  const found = await views.history(search ? 'search' : 'dashboard', name, { signal });
  const [{ view: present }] = found;
  const chosen = found.find(({ view }) => view.version === version)?.view;
  if (chosen === undefined) {
    const message = `${describeView(present)} has no version ${JSON.stringify(version)}; \`logboom dashboard history\` lists those that are kept`;
    throw new LogboomError('INVALID_ARGUMENT', message);
  }
  if (chosen.panels.some(({ hidden }) => hidden))
    throw new LogboomError('PERMISSION_DENIED', 'that version searches a topic that the token may not read');
  const restored = { ...chosen, version: present.version, locked: present.locked };
  for (const change of await views.apply([restored], { signal })) await printChange(context, change, false);
};

export const remove: ViewAction = async ({ views }, context, [name = ''], { search }) => {
  const kind = search ? 'search' : 'dashboard';
  const warnings: string[] = [];
  const onKept = (versions: number): void => {
    warnings.push(
      `earlier versions kept: ${versions}, because the token may not read all their topics. ` +
        'To delete them, save this name and delete it again with a token that may.',
    );
  };
  await views.delete(kind, name, { signal: context.signal, onKept });
  await printChange(context, { kind, name, change: 'deleted', warnings }, false);
};

function printChange(context: CommandContext, told: ViewChange, dryRun: boolean): Promise<void> {
  for (const warning of told.warnings) context.note(escapeControls(`warning: ${describeView(told)}: ${warning}`));
  const line = `${describeView(told)}: ${dryRun && told.change !== 'unchanged' ? 'would be ' : ''}${told.change}`;
  return printEscaped(context, { ...told, dryRun }, [line]);
}

const inList = 'write a list under "dashboards" or "searches"';
const ofGrafana = "Grafana's dashboards cannot be applied";
const hints = { name: inList, panels: inList, query: inList, annotations: ofGrafana, __inputs: ofGrafana };

function checkQuery(field: ConfigField): void {
  const text = field.text();
  try {
    compileText(text);
  } catch (error) {
    if (isLogboomError(error)) field.refuse(error.message);
    throw error;
  }
}

/** @throws LogboomError VIEW_INVALID, which names the file and the line */
async function readViewFiles(files: readonly string[], io: CommandIo): Promise<SavedView[]> {
  const views: SavedView[] = [];
  const origins = new Map<string, string>();
  for (const file of new Set(files)) {
    const { name, bytes } = await readFileArgument(file, io).catch((error: unknown) => {
      if (isLogboomError(error)) setHint(error, 'Name files, as in `logboom dashboard apply dashboards/*.yaml`.');
      throw error;
    });
    const readList = (kind: string, list: ConfigField | undefined): SavedView[] =>
      (list?.items() ?? []).map((field) => {
        const view = readView(kind, field, checkQuery);
        const earlier = origins.get(describeView(view));
        if (earlier !== undefined) field.refuse(`${describeView(view)} is already in ${earlier}; rename one`);
        origins.set(describeView(view), name);
        return view;
      });
    try {
      const read = readYamlDocuments(name, bytes, 'dashboard, panel or search', (root) => {
        if (!root.isMap) root.refuse(inList);
        const { dashboards, searches } = root.givenFields(['dashboards', 'searches'], hints);
        return [...readList('dashboard', dashboards), ...readList('search', searches)];
      }).flat();
      if (read.length === 0) throw new LogboomError('VIEW_INVALID', `${name} has nothing to apply: ${inList}`);
      views.push(...read);
    } catch (error) {
      if (!isLogboomError(error, 'CONFIGURATION_INVALID')) throw error;
      throw new LogboomError('VIEW_INVALID', error.message, { facts: error.facts });
    }
  }
  return views;
}
