/** Sends single requests to the Kubernetes API server, and adds advice to their errors. */
import { findApiServer, isHttpUrl, kubernetesApi } from '../../../lib/kubernetes/api-server.js';
import { HttpStatusError, type JsonApi } from '../../../lib/kubernetes/json-api.js';
import { CommandError, UsageError } from '../../common/failure.js';
import type { CommandIo } from '../../common/io.js';

export interface ApiOptions {
  readonly apiServer?: string;
}

/** Returns undefined if the object does not exist. @throws UsageError, CommandError */
export async function askApiServer<Answer>(
  io: CommandIo,
  options: ApiOptions,
  request: (api: JsonApi) => Promise<Answer>,
): Promise<Answer | undefined> {
  const access = findApiServer({ apiServer: options.apiServer }, io.env);
  if (access === undefined) throw new UsageError('this is not a pod: give --api-server, such as that of kubectl proxy');
  if (!isHttpUrl(access.url)) throw new UsageError('--api-server must be a URL such as http://127.0.0.1:8001');
  try {
    return await request(kubernetesApi(access));
  } catch (error) {
    io.interrupted.throwIfAborted();
    const status = error instanceof HttpStatusError ? error.status : undefined;
    if (status === 404) return undefined;
    throw new CommandError(
      'KUBERNETES_API',
      `the Kubernetes API server at ${access.url}: ${(error as Error).message}`,
      status === 401 || status === 403
        ? "Check the role of the pod's service account."
        : 'Check that it runs, and that no network policy blocks the pod.',
    );
  }
}
