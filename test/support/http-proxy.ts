/** A small web proxy on loopback. Only it knows the names below `.test`, which all stand for 127.0.0.1. */
import { once } from 'node:events';
import http from 'node:http';
import net, { type AddressInfo, type Socket } from 'node:net';
import { pipeline } from 'node:stream';
import { onTestFinished, vi } from 'vitest';

export interface TestProxy {
  readonly origin: string;
  /** It has the user and the password. */
  readonly url: string;
  /** The method and the host name of each request that it has passed on. */
  readonly seen: string[];
  /** While this is set, CONNECT gets that status, or no answer. */
  refusal: number | 'silence' | undefined;
}

const authorization = `Basic ${Buffer.from('ops:se/cret@').toString('base64')}`;

/** Replaces the machine's proxy variables until the test ends. */
export function stubProxyVariables(variables: Readonly<Record<string, string>>): void {
  const names = ['https_proxy', 'http_proxy', 'no_proxy', 'logboom_use_proxy'];
  for (const name of names.flatMap((each) => [each, each.toUpperCase()])) vi.stubEnv(name, variables[name]);
  onTestFinished(() => void vi.unstubAllEnvs());
}

/** Starts the proxy, and makes this process use it. */
export async function useProxy(): Promise<TestProxy> {
  const sockets = new Set<Socket>();
  const server = http.createServer((request, response) => {
    const { 'proxy-authorization': shown, ...headers } = request.headers;
    if (shown !== authorization) return void response.writeHead(407).end();
    const { hostname, port, pathname, search } = new URL(request.url!);
    proxy.seen.push(`${request.method} ${hostname}`);
    const onward = http.request({ host: '127.0.0.1', port, method: request.method, path: pathname + search, headers });
    onward.on('response', (answer) => answer.pipe(response.writeHead(answer.statusCode!, answer.headers)));
    request.pipe(onward.on('error', () => response.writeHead(502).end()));
  });
  server.on('connect', (request: http.IncomingMessage, socket: Socket) => {
    sockets.add(socket.on('error', () => {}));
    const refusal = request.headers['proxy-authorization'] === authorization ? proxy.refusal : 407;
    if (refusal === 'silence') return;
    if (refusal !== undefined) return void socket.end(`HTTP/1.1 ${refusal} No\r\n\r\n`);
    const [host, port] = request.url!.split(':');
    proxy.seen.push(`CONNECT ${host}`);
    socket.write('HTTP/1.1 200 OK\r\n\r\n');
    pipeline(socket, net.connect(Number(port), '127.0.0.1'), socket, () => {});
  });
  await once(server.listen(0, '127.0.0.1'), 'listening');
  onTestFinished(() => {
    server.close().closeAllConnections();
    for (const socket of sockets) socket.destroy();
  });
  const host = `127.0.0.1:${(server.address() as AddressInfo).port}`;
  const url = `http://ops:se%2Fcret%40@${host}`;
  const proxy: TestProxy = { origin: `http://${host}`, url, seen: [], refusal: undefined };
  stubProxyVariables({ LOGBOOM_USE_PROXY: 'true', HTTPS_PROXY: url, HTTP_PROXY: url });
  return proxy;
}
