import { isLogboomError, LogboomError } from '../../lib/base/errors.js';
import type { WrittenGroup } from '../../services/alerts/rules/written.js';
import { setHint, UsageError } from '../common/failure.js';
import { readFileArgument } from '../common/file-argument.js';
import type { CommandIo } from '../common/io.js';

/** @param namespace overrides the namespaces in the files */
export async function readRuleFiles(
  files: readonly string[],
  io: CommandIo,
  namespace?: string,
): Promise<WrittenGroup[]> {
  if (namespace === '') throw new UsageError('--namespace is empty');
  // The import is lazy, because commands that read no files do not need LogQL.
  const { readRuleFile } = await import('../../services/alerts/rules/rule-file.js');
  const groups: WrittenGroup[] = [];
  const origins = new Map<string, string>();
  for (const file of new Set(files)) {
    const { name, bytes } = await readFileArgument(file, io).catch((error: unknown) => {
      if (isLogboomError(error)) setHint(error, 'Name rule files, as in `logboom alert apply rules/*.yaml`.');
      throw error;
    });
    for (const group of readRuleFile(name, bytes, { namespace, fallback: file === '-' ? 'default' : undefined })) {
      const described = `group ${JSON.stringify(group.name)} of namespace ${JSON.stringify(group.namespace)}`;
      const earlier = origins.get(described);
      if (earlier !== undefined)
        throw new LogboomError(
          'RULE_INVALID',
          `${name}: ${described} is in ${earlier} too; give each file its own "namespace"`,
        );
      origins.set(described, name);
      groups.push(group);
    }
  }
  return groups;
}
