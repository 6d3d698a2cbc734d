/** An API server on loopback with fixed answers. */
import { once } from 'node:events';
import { createServer } from 'node:http';
import type { AddressInfo } from 'node:net';
import { onTestFinished } from 'vitest';

/** @param answers by path: a document, or a status. Any other path is not found. */
export async function apiServerWith(
  answers: Readonly<Record<string, object | number>>,
): Promise<{ readonly url: string; readonly changes: readonly string[] }> {
  const changes: string[] = [];
  const server = createServer(({ method, url = '' }, response) => {
    if (method !== 'GET') changes.push(`${method} ${url}`);
    const answer = answers[url] ?? 404;
    response.writeHead(typeof answer === 'number' ? answer : 200).end(JSON.stringify(answer));
  });
  await once(server.listen(0, '127.0.0.1'), 'listening');
  onTestFinished(() => void server.close());
  return { url: `http://127.0.0.1:${(server.address() as AddressInfo).port}`, changes };
}
