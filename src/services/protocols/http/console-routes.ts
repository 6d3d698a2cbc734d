/** Serves the console: the files that scripts/build/console.mjs makes of console/. They are the same for everybody. */
import { readFile } from 'node:fs/promises';
import { packageFile } from '../../../lib/platform/package-files.js';
import type { ListenerParts } from '../common/listener.js';
import { HttpError } from './server/errors.js';
import type { Exchange, HttpRoute } from './server/exchange.js';
import { route } from './server/json-route.js';

const directory = packageFile('dist/console/');

const types: Readonly<Record<string, string>> = {
  js: 'text/javascript; charset=utf-8',
  css: 'text/css; charset=utf-8',
  svg: 'image/svg+xml',
};

/** Trusted Types without a policy make the browser refuse every way from a string to markup, such as `innerHTML`. */
const pagePolicy = [
  "default-src 'none'",
  "script-src 'self'",
  "style-src 'self'",
  "img-src 'self'",
  "connect-src 'self'",
  "base-uri 'none'",
  "form-action 'none'",
  "frame-ancestors 'none'",
  "require-trusted-types-for 'script'",
  "trusted-types 'none'",
].join('; ');

export function consoleRoutes(): HttpRoute[] {
  return [
    { method: 'GET', path: '/', isPublic: true, handle: sendPage },
    { method: 'GET', path: '/assets/:name', isPublic: true, handle: sendAsset },
  ];
}

/** Unlike the files, the settings need a token, because they name other hosts. */
export const consoleSettingsRoute = ({ configuration }: ListenerParts): HttpRoute =>
  route('GET', '/v1/console', [], () => Promise.resolve([200, { traceUrl: configuration.api.traceUrl }]));

async function sendPage(exchange: Exchange): Promise<void> {
  const content = await contentOf('index.html');
  if (content === undefined)
    throw new HttpError(404, 'INVALID_ARGUMENT', 'this installation lacks dist/console: run npm run build');
  const headers = {
    'content-security-policy': pagePolicy,
    'cross-origin-opener-policy': 'same-origin',
    'referrer-policy': 'same-origin',
  };
  exchange.send(200, { type: 'text/html; charset=utf-8', content }, headers);
}

async function sendAsset(exchange: Exchange): Promise<void> {
  const [name, extension = ''] = /^[\w-]{1,100}\.(js|css|svg)$/.exec(exchange.params['name'] ?? '') ?? [];
  const type = types[extension];
  const content = name === undefined ? undefined : await contentOf(`assets/${name}`);
  if (content === undefined || type === undefined)
    throw new HttpError(404, 'INVALID_ARGUMENT', 'the console of this node has no such file: reload the page');
  // The name has a hash of the content.
  exchange.send(200, { type, content }, { 'cache-control': 'max-age=31536000, immutable' });
}

async function contentOf(name: string): Promise<Buffer | undefined> {
  try {
    return await readFile(new URL(name, directory));
  } catch (error) {
    if ((error as NodeJS.ErrnoException).code === 'ENOENT') return undefined;
    throw error;
  }
}
