/** A pod cannot have its node's labels as variables, so it has to ask for its zone. */
import { readFile, writeFile } from 'node:fs/promises';
import { parseDocument } from 'yaml';
import { decodeTextFile } from '../../../lib/base/text-file.js';
import { CommandError } from '../../common/failure.js';
import type { CommandIo } from '../../common/io.js';
import { askApiServer, type ApiOptions } from './api.js';

interface ZoneOptions extends ApiOptions {
  readonly node: string;
  readonly label: string;
  readonly from: string;
  readonly to: string;
}

interface KubernetesNode {
  readonly metadata: { readonly labels?: Readonly<Record<string, string>> };
}

export async function writeZone(io: CommandIo, options: ZoneOptions): Promise<void> {
  const { node, label, from, to } = options;
  const settings = parseDocument(decodeTextFile(await readFile(from)));
  if (settings.errors.length > 0) throw new CommandError('CONFIGURATION_INVALID', `${from} is neither YAML nor JSON`);
  const path = `/api/v1/nodes/${encodeURIComponent(node)}`;
  const found = await askApiServer(io, options, (api) => api.get<KubernetesNode>(path, io.interrupted));
  if (found === undefined) throw new CommandError('NOT_FOUND', `Kubernetes has no node ${node}`, 'Check --node.');
  const zone = found.metadata.labels?.[label];
  if (zone) settings.set('zone', zone);
  await writeFile(to, settings.toString());
  io.stdout.write(zone ? `node ${node} is in zone ${zone}\n` : `node ${node} has no label ${label}\n`);
}
