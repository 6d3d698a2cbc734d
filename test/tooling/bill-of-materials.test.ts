import { readdirSync, readFileSync } from 'node:fs';
import { expect, test } from 'vitest';

const read = (file: string): string => readFileSync(file, 'utf8');
const { components } = JSON.parse(read('dist/bundles/logboom.cdx.json')) as {
  components: { name: string; version: string; purl: string }[];
};
const { dependencies, devDependencies, optionalDependencies } = JSON.parse(read('package.json')) as Record<
  'dependencies' | 'devDependencies' | 'optionalDependencies',
  Record<string, string>
>;
const names = components.map(({ name }) => name);

test('it has the installed packages, in their versions', () => {
  for (const [name, version] of Object.entries({ ...dependencies, ...optionalDependencies }))
    expect(components).toContainEqual(expect.objectContaining({ name, version }));
});

test.each([
  ['jose', 'pkg:npm/jose'],
  ['openid-client', 'pkg:npm/openid-client'],
  ['@peculiar/x509', 'pkg:npm/%40peculiar/x509'],
  ['preact', 'pkg:npm/preact'],
])('it has %s, which ships only in a bundle', (name, url) => {
  expect(components.map(({ purl }) => purl)).toContain(`${url}@${devDependencies[name]}`);
});

test('it has every package that the source maps of the bundles name', () => {
  const mapped = new Set(
    readdirSync('dist/bundles', { recursive: true, encoding: 'utf8' })
      .filter((file) => file.endsWith('.map'))
      .flatMap((file) => (JSON.parse(read(`dist/bundles/${file}`)) as { sources: string[] }).sources)
      .flatMap((source) => /.*node_modules\/((@[^/]+\/)?[^/]+)/.exec(source)?.[1] ?? []),
  );
  // These two are no packages, but the folders in which two listed packages were built.
  mapped.delete('@js-sdsl/.build-data');
  mapped.delete('@modelcontextprotocol/core-internal');
  expect(mapped).toContain('ajv');
  expect([...mapped].filter((name) => !names.includes(name))).toEqual([]);
});

test.each(['vitest', 'esbuild', 'oidc-provider'])('it leaves out the tool %s', (name) => {
  expect(devDependencies).toHaveProperty(name);
  expect(names).not.toContain(name);
});
