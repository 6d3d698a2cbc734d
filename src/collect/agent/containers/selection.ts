/** Decides which containers a pipeline collects. */
import type { ContainerSelector, ContainersSource } from '../../../server/pipelines/pipeline.js';
import type { ContainerFacts } from './container.js';

/** Undefined means that the result depends on an unknown environment or on unknown labels. */
export type SelectionResult = boolean | undefined;

/** A container must meet every condition of `include`, and none of `exclude`. */
export function selects(
  source: Pick<ContainersSource, 'include' | 'exclude'>,
  container: ContainerFacts,
): SelectionResult {
  const included = conditions(source.include, container);
  const excluded = conditions(source.exclude, container);
  if (included.includes(false) || excluded.includes(true)) return false;
  return included.includes(undefined) || excluded.includes(undefined) ? undefined : true;
}

function conditions(selector: ContainerSelector, container: ContainerFacts): SelectionResult[] {
  const ofList = (patterns: readonly string[] | undefined, value: string): SelectionResult[] =>
    patterns?.length ? [value !== '' && patterns.some((pattern) => matchesWildcard(pattern, value))] : [];
  const ofPairs = (patterns: ContainerSelector['env'], values: ContainerFacts['env']): SelectionResult[] =>
    Object.entries(patterns ?? {}).map(([name, pattern]) => {
      const value = values?.get(name);
      return values && value !== undefined && matchesWildcard(pattern, value);
    });
  return [
    ...ofList(selector.names, container.name),
    ...ofList(selector.namespaces, container.namespace),
    ...ofPairs(selector.env, container.env),
    ...ofPairs(selector.labels, container.labels),
  ];
}

/** `*` matches any text. No regular expression is used, so no value can cause backtracking. */
export function matchesWildcard(pattern: string, text: string): boolean {
  const [first = '', ...middle] = pattern.split('*');
  const last = middle.pop();
  if (last === undefined) return text === first;
  if (!text.startsWith(first)) return false;
  let from = first.length;
  for (const part of middle) {
    const at = text.indexOf(part, from);
    if (at < 0) return false;
    from = at + part.length;
  }
  return text.length - from >= last.length && text.endsWith(last);
}
