import { readFileSync } from 'node:fs';
import path from 'node:path';
import fc from 'fast-check';
import { expect, test } from 'vitest';
import { parse } from 'yaml';
import { selects } from '../../../src/collect/agent/containers/selection.js';
import type { ContainerFacts } from '../../../src/collect/agent/containers/container.js';
import type { AgentInfo, PipelineInfo } from '../../../src/client/index.js';
import type { Resource } from '../../../src/collect/operator/resources.js';
import { resourceStatusOf } from '../../../src/collect/operator/status.js';
import { pipelineName, restPipeline, desiredStateOf } from '../../../src/collect/operator/wanted.js';
import type { DesiredState } from '../../../src/collect/operator/wanted.js';
import type { ContainersSource, PipelineSpec } from '../../../src/server/pipelines/pipeline.js';
import { parsePipeline } from '../../../src/server/pipelines/schema.js';
import { rounds } from '../../support/rounds.js';

const resourceOf = (namespace: string, name: string, spec: object): Resource => ({
  metadata: { namespace, name, generation: 1, resourceVersion: '1', creationTimestamp: '' },
  spec,
});

function pipelineOf({ definition }: DesiredState): PipelineSpec {
  return parsePipeline({ ...definition, groups: undefined });
}

// Few letters, so that one name is often the beginning of another.
const namespaces = fc.stringMatching(/^[ab](-?[ab]){0,2}$/);
const names = fc.stringMatching(/^[ab]([.-]?[ab]){0,3}$/);
const patterns = fc.constantFrom('*', 'a', 'a*');
const selectors = fc.record(
  { names: fc.array(patterns, { minLength: 1 }), labels: fc.dictionary(fc.constant('app'), patterns) },
  { requiredKeys: [] },
);
const specs = fc.record(
  { topic: names, containers: fc.record({ include: selectors, exclude: selectors }, { requiredKeys: [] }) },
  { requiredKeys: [] },
);

test("no spec selects another namespace's containers, or shares a name with one of its", () => {
  const resources = fc.tuple(namespaces, names, specs).map((parts) => resourceOf(...parts));
  const property = fc.property(resources, resources, (own, other) => {
    const { namespace } = other.metadata;
    fc.pre(own.metadata.namespace !== namespace);
    const [mine, theirs] = [pipelineOf(desiredStateOf(own, 'g')), pipelineOf(desiredStateOf(other, 'g'))];
    const container = { name: 'a', namespace, labels: new Map([['app', 'a']]) } as unknown as ContainerFacts;
    expect(selects(mine.source as ContainersSource, container)).toBe(false);
    expect(mine.topic.startsWith(`k8s.${namespace}.`)).toBe(false);
    expect(mine.name).not.toBe(theirs.name);
    expect(mine.name < restPipeline('g', 'pods').definition.name).toBe(true);
  });
  fc.assert(property, { numRuns: rounds(300, 3000) });
});

test('the retention of a resource may name local limits', () => {
  const { settings } = desiredStateOf(resourceOf('shop', 'web', { retention: { localAge: '2d', localBytes: 0 } }), 'g');
  expect(settings).toEqual({ localAgeMs: 2 * 86_400_000, localBytes: 0 });
});

test('the longest names of Kubernetes give valid and different pipelines', () => {
  const [group, namespace] = ['g'.repeat(63), 'n'.repeat(63)];
  const [one, other] = ['a', 'b'].map(
    (last) => pipelineOf(desiredStateOf(resourceOf(namespace, 'x'.repeat(252) + last, { topic: 't' }), group)).name,
  );
  expect(one).not.toBe(other);
  // A resource that is named like a cut name does not get that pipeline.
  const cut = pipelineName('g', `shop/${'x'.repeat(200)}`);
  expect(pipelineName('g', cut.slice(2).replace('_', '/'))).not.toBe(cut);
});

test('the resources in the docs are valid', () => {
  const page = readFileSync(path.resolve(import.meta.dirname, '../../../docs/operate/kubernetes-pipelines.md'), 'utf8');
  const examples = [...page.matchAll(/```yaml\n(apiVersion: logboom[^`]*)```/g)].map(
    ([, text]) => parse(text!) as Resource,
  );
  expect(examples.map((example) => pipelineOf(desiredStateOf(example, 'g')).topic)).toEqual(['k8s.shop.web']);
});

test('a status leaves silent agents out, has ten errors at most, and keeps the time of its transition', () => {
  const pipeline = { name: 'p', version: 2, groups: ['g'], definition: { topic: 't' } } as unknown as PipelineInfo;
  const agent = (silent: boolean, version: number, failedVersion = 0): AgentInfo =>
    ({ host: 'h', silent, pipelines: [{ name: 'p', version, failedVersion, error: 'e' }] }) as unknown as AgentInfo;
  const resource = resourceOf('shop', 'web', {});
  const well = resourceStatusOf(resource, { pipeline }, [agent(false, 2), agent(true, 1, 2)], new Date(0));
  expect(well).toMatchObject({
    agents: { total: 1, running: 1, failed: 0, silent: 1 },
    conditions: [{ status: 'True' }],
  });
  const later = (agents: AgentInfo[]) =>
    resourceStatusOf({ ...resource, status: well }, { pipeline }, agents, new Date(9000));
  expect(later([agent(false, 2)]).conditions).toMatchObject([{ lastTransitionTime: '1970-01-01T00:00:00Z' }]);
  const failing = later(Array.from({ length: 12 }, () => agent(false, 1, 2)));
  expect(failing).toMatchObject({
    agents: { failed: 12 },
    conditions: [{ lastTransitionTime: '1970-01-01T00:00:09Z' }],
  });
  expect(failing.errors).toHaveLength(10);
});
