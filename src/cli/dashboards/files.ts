import type { SavedView } from '../../client/index.js';
import { isLogboomError, LogboomError } from '../../lib/base/errors.js';
import type { ConfigField } from '../../server/pipelines/field.js';
import { readYamlDocuments } from '../../server/pipelines/yaml-file.js';
import { describeView, readView } from '../../services/dashboards/written.js';
import { compileText } from '../../services/query/language/compile.js';
import { setHint } from '../common/failure.js';
import { readFileArgument } from '../common/file-argument.js';
import type { CommandIo } from '../common/io.js';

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
export async function readViewFiles(files: readonly string[], io: CommandIo): Promise<SavedView[]> {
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
