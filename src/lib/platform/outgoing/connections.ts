/** Gives each request the agent that takes it to its target: directly, or through the proxy that proxy-rule.ts names. */
import http, { STATUS_CODES, type AgentOptions, type ClientRequest } from 'node:http';
import https from 'node:https';
import { isIPv6, type Socket } from 'node:net';
import { Agent, type AgentConnectOpts } from 'agent-base';
import { HttpProxyAgent } from 'http-proxy-agent';
import { HttpsProxyAgent } from 'https-proxy-agent';
import { ProxyError, proxyFor, type HttpProxy } from './proxy-rule.js';

/**
 * Node cannot cancel a request that has no socket yet, so this bounds the wait. It is below the callers' timeouts, so
 * that their errors say what is slow.
 */
const proxyTimeoutMs = 4500;

export class Connections {
  readonly #options: AgentOptions;
  readonly #agents = new Map<string, http.Agent>();

  constructor(options: AgentOptions = {}) {
    this.#options = options;
  }

  /** @throws LogboomError CONFIGURATION_INVALID */
  agentFor(url: URL): http.Agent {
    const proxy = proxyFor(url);
    const id = JSON.stringify([url.protocol, proxy]);
    const agent = this.#agents.get(id) ?? this.#newAgent(url.protocol === 'https:', proxy);
    this.#agents.set(id, agent);
    return agent;
  }

  close(): void {
    for (const agent of this.#agents.values()) agent.destroy();
  }

  #newAgent(isTls: boolean, proxy: HttpProxy | undefined): http.Agent {
    if (proxy === undefined) return new (isTls ? https : http).Agent(this.#options);
    const { origin, headers } = proxy;
    // A relay gets no keep-alive. A proxy needs the whole URL in the request line, and the library can rewrite a line
    // that is already buffered only while it opens a new connection.
    return isTls ? new Tunnel(origin, { ...this.#options, headers }) : new Relay(origin, { headers });
  }
}

/** This serves a library that takes one agent for all its hosts. */
export class ChoosingAgent extends Agent {
  readonly #connections: Connections;

  constructor(protocol: 'http:' | 'https:', options: AgentOptions) {
    super(options);
    this.protocol = protocol;
    this.#connections = new Connections(options);
  }

  connect(_: ClientRequest, { host = '', port }: AgentConnectOpts): http.Agent {
    return this.#connections.agentFor(new URL(`${this.protocol}//${isIPv6(host) ? `[${host}]` : host}:${port}`));
  }

  override destroy(): void {
    this.#connections.close();
  }
}

class Tunnel extends HttpsProxyAgent<string> {
  override async connect(request: ClientRequest, options: AgentConnectOpts): Promise<Socket> {
    let status = 200;
    request.once('proxyConnect', ({ statusCode }: { statusCode: number }) => (status = statusCode));
    const socket = await reach(this, () => super.connect(request, options));
    if (status === 200) return socket;
    // The library would present the proxy's refusal as the target's answer.
    socket.destroy();
    const advice =
      status === 407
        ? 'check the user and the password in HTTPS_PROXY'
        : 'check that it allows and reaches that host, or put the host into NO_PROXY';
    const answer = `${status} ${STATUS_CODES[status] ?? ''}`.trim();
    throw new ProxyError(
      `the proxy ${this.proxy.origin} answered ${answer} for ${options.host}:${options.port}; ${advice}`,
    );
  }
}

class Relay extends HttpProxyAgent<string> {
  override connect(...request: Parameters<HttpProxyAgent<string>['connect']>): Promise<Socket> {
    return reach(this, () => super.connect(...request));
  }
}

async function reach(agent: Tunnel | Relay, connect: () => Promise<Socket>): Promise<Socket> {
  const late = new AbortController();
  const timer = setTimeout(() => late.abort(), proxyTimeoutMs);
  // The library opens the socket with these options before its first `await`, so each socket gets its own signal.
  Object.assign(agent.connectOpts, { signal: late.signal });
  try {
    return await connect();
  } catch (error) {
    const { code, message } = error as NodeJS.ErrnoException;
    const cause = late.signal.aborted ? 'no connection in time' : (code ?? message);
    const variable = agent instanceof Tunnel ? 'HTTPS_PROXY' : 'HTTP_PROXY';
    throw new ProxyError(`the proxy ${agent.proxy.origin} failed (${cause}); check it, ${variable} and NO_PROXY`);
  } finally {
    clearTimeout(timer);
  }
}
