/** Chooses the runtimes to query, from the configuration or by probing the machine. */
import { existsSync } from 'node:fs';
import path from 'node:path';
import { findApiServer, isHttpUrl } from '../../../lib/kubernetes/api-server.js';
import type { ApiServer } from './pods.js';

/** The section `containers` of the agent's configuration. */
export interface ContainerOptions {
  /** The socket's path as the agent sees it. */
  readonly dockerSocket?: string | undefined;
  /** The path at which an agent in a container sees the host's `/`. */
  readonly hostRoot?: string | undefined;
  /** The kubelet's log directory, as a host path. */
  readonly podLogDirectory?: string | undefined;
  readonly apiServer?: string | undefined;
  readonly nodeName?: string | undefined;
  readonly tokenFile?: string | undefined;
  readonly caFile?: string | undefined;
}

export interface RuntimeAddresses {
  readonly dockerSocket: string | undefined;
  readonly podLogDirectory: string | undefined;
  readonly apiServer: ApiServer | undefined;
}

const usual = {
  dockerSocket: '/var/run/docker.sock',
  podmanSocket: '/run/podman/podman.sock',
  podLogDirectory: '/var/log/pods',
};

/** @throws Error when there is no runtime, or the API server cannot be used */
export function findRuntimes(
  options: ContainerOptions,
  environment: NodeJS.ProcessEnv = process.env,
  exists: (at: string) => boolean = existsSync,
): RuntimeAddresses {
  let { dockerSocket, podLogDirectory } = options;
  if (dockerSocket === undefined && podLogDirectory === undefined) {
    dockerSocket = [usual.dockerSocket, usual.podmanSocket].find((at) => exists(at));
    if (exists(path.join(options.hostRoot ?? '/', usual.podLogDirectory))) podLogDirectory = usual.podLogDirectory;
    if (dockerSocket === undefined && podLogDirectory === undefined)
      throw new Error(
        `neither ${usual.dockerSocket} nor ${usual.podLogDirectory} exists; set containers.dockerSocket or containers.podLogDirectory, or for Podman start podman.socket`,
      );
  }
  const { nodeName } = options;
  const access = findApiServer(options, environment);
  if (podLogDirectory === undefined || access === undefined)
    return { dockerSocket, podLogDirectory, apiServer: undefined };
  if (!isHttpUrl(access.url)) throw new Error('containers.apiServer must be a URL such as https://HOST:6443');
  if (nodeName === undefined)
    throw new Error(
      "the API server is asked for one node's pods; set containers.nodeName, or NODE_NAME from spec.nodeName",
    );
  return { dockerSocket, podLogDirectory, apiServer: { ...access, nodeName } };
}
