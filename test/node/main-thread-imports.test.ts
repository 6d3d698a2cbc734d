import { readFileSync } from 'node:fs';
import { expect, test } from 'vitest';

/** The packages that a built module loads, by itself or through others. */
function packagesOf(module: string): string[] {
  const files = new Set([new URL(`../../dist/${module}`, import.meta.url).href]);
  const packages: string[] = [];
  for (const file of files) {
    for (const [, name = ''] of readFileSync(new URL(file), 'utf8').matchAll(/^(?:im|ex)port [^;]* from "(.+)";$/gm)) {
      if (name.startsWith('.')) files.add(new URL(name, file).href);
      else packages.push(name);
    }
  }
  return packages;
}

test.each(['@grafana/lezer-logql', 're2js'])('a node starts without %s, which only query threads need', (name) => {
  expect(packagesOf('node/query-worker.js')).toContain(name);
  for (const module of [
    'node/index.js',
    'services/protocols/http/api-listener.js',
    'services/protocols/loki/routes.js',
  ]) {
    expect(packagesOf(module), module).not.toContain(name);
  }
});
