/** Validates central pipelines when they are applied. */
import { ConfigField } from './field.js';
import { readPipelines } from './schema.js';
import { readName } from './values.js';

export interface NewPipeline {
  /** The pipeline as JSON text. */
  readonly definition: string;
  readonly groups: readonly string[];
}

export interface CheckedPipeline extends NewPipeline {
  readonly name: string;
}

const groupsMax = 32;

/** Returns the groups sorted and without duplicates. */
export function readGroups(field: ConfigField): string[] {
  const groups = [...new Set(field.items().map(readName))].toSorted();
  if (groups.length < 1 || groups.length > groupsMax) field.refuse(`a pipeline has 1 to ${groupsMax} groups`);
  return groups;
}

/**
 * This function compiles users' patterns, so the server runs it in a worker thread.
 *
 * @throws LogboomError CONFIGURATION_INVALID
 */
export function checkPipelines(given: readonly NewPipeline[]): CheckedPipeline[] {
  const fields = given.map(({ definition }, index) => {
    const path = ['pipelines', index];
    try {
      return new ConfigField(JSON.parse(definition), path);
    } catch {
      return new ConfigField(definition, path).refuseValue('is not JSON');
    }
  });
  return readPipelines(fields).map(({ name }, index) => ({
    name,
    definition: JSON.stringify(fields[index]?.value),
    groups: readGroups(new ConfigField(given[index]?.groups, ['pipelines', index, 'groups'])),
  }));
}
