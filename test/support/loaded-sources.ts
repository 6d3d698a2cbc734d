/** Records which source files a `logboom` process loads, through the source maps of its bundle. */
import { readFile, writeFile } from 'node:fs/promises';
import path from 'node:path';
import { pathToFileURL } from 'node:url';
import { temporaryDirectory } from './temporary-directory.js';

async function sourcesOf(url: string): Promise<string[]> {
  if (!url.includes('/dist/bundles/')) return [url];
  const { sources } = JSON.parse(await readFile(new URL(`${url}.map`), 'utf8')) as { sources: string[] };
  return sources.map((source) => new URL(source, url).href);
}

/** Start the process with `env`. `loaded` returns the URLs of what it has loaded so far. */
export async function recordLoadedSources() {
  const directory = await temporaryDirectory();
  const at = (name: string): string => path.join(directory, name);
  await writeFile(
    at('hooks.mjs'),
    `import { appendFileSync } from 'node:fs';
    export function load(url, context, next) {
      appendFileSync(new URL('loaded', import.meta.url), url + '\\n');
      return next(url, context);
    }`,
  );
  await writeFile(
    at('register.mjs'),
    `import { register } from 'node:module'; register('./hooks.mjs', import.meta.url);`,
  );
  return {
    env: { NODE_OPTIONS: `--import ${pathToFileURL(at('register.mjs')).href}` },
    loaded: async () => (await Promise.all((await readFile(at('loaded'), 'utf8')).split('\n').map(sourcesOf))).flat(),
  };
}
