import fc from 'fast-check';
import { expect, test } from 'vitest';
import { findRuntimes } from '../../../../src/collect/agent/containers/runtimes.js';
import { matchesWildcard, selects } from '../../../../src/collect/agent/containers/selection.js';

test('a pattern matches what the regular expression with `.*` for `*` matches', () => {
  const of = (...units: string[]): fc.Arbitrary<string> => fc.string({ unit: fc.constantFrom(...units), maxLength: 6 });
  fc.assert(
    fc.property(of('a', 'b', '*'), of('a', 'b'), (pattern, text) => {
      expect(matchesWildcard(pattern, text)).toBe(new RegExp(`^${pattern.replaceAll('*', '.*')}$`).test(text));
    }),
  );
});

const known = { name: 'web', namespace: 'shop', env: new Map([['a', '1']]), labels: new Map([['tier', 'front']]) };
const unknown = { ...known, env: undefined, labels: undefined };

test.each([
  [{}, {}, true, true],
  [{ env: { a: '1' }, labels: { tier: 'f*' } }, {}, true, undefined],
  [{ env: { a: '1', b: '*' } }, {}, false, undefined],
  [{ names: ['db', 'w*'], namespaces: ['shop'] }, {}, true, true],
  [{ names: ['db'], env: { a: '1' } }, {}, false, false],
  [{}, { env: { a: '1', b: '2' } }, false, undefined],
  [{}, { names: ['db'], labels: { tier: 'back' } }, true, undefined],
  [{ env: { a: '1' } }, { namespaces: ['shop'] }, false, false],
])('include %j and exclude %j select: %s, and without metadata: %s', (include, exclude, ofKnown, ofUnknown) => {
  expect([known, unknown].map((facts) => selects({ include, exclude }, facts))).toEqual([ofKnown, ofUnknown]);
});

test('the usual runtimes are taken only when none is named, and the own token goes only to the own cluster', () => {
  const inPod = { KUBERNETES_SERVICE_HOST: 'fd00::1' };
  expect(findRuntimes({ dockerSocket: '/s' }, inPod, () => true)).toEqual({ dockerSocket: '/s' });
  expect(findRuntimes({ hostRoot: '/host', nodeName: 'n' }, inPod, (at) => at === '/host/var/log/pods')).toMatchObject({
    dockerSocket: undefined,
    podLogDirectory: '/var/log/pods',
    apiServer: { url: 'https://[fd00::1]:443', tokenFile: '/var/run/secrets/kubernetes.io/serviceaccount/token' },
  });
  const other = { podLogDirectory: '/p', nodeName: 'n', apiServer: 'https://other.invalid' };
  expect(findRuntimes(other, inPod).apiServer?.tokenFile).toBeUndefined();
  expect(() => findRuntimes({}, {}, () => false)).toThrow('set containers.dockerSocket');
  expect(() => findRuntimes({ podLogDirectory: '/p' }, inPod)).toThrow('set containers.nodeName');
  expect(() => findRuntimes({ ...other, apiServer: 'host:6443' }, {})).toThrow('must be a URL');
});
