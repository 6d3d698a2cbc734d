import { findApiServer, isHttpUrl } from '../../../lib/kubernetes/api-server.js';
import { Operator } from '../../../collect/operator/operator.js';
import { groupLengthMax } from '../../../collect/operator/wanted.js';
import { ConfigField } from '../../../server/pipelines/field.js';
import { readListenAddress, readName, readTopic } from '../../../server/pipelines/values.js';
import { HealthServer, listeningAt, type ProbeResult } from '../../../lib/platform/health-server.js';
import { makeLogger } from '../../../lib/platform/pino-logger.js';
import { withClient, type CommonOptions } from '../../common/context.js';
import { UsageError } from '../../common/failure.js';
import { escapeQuotedControls } from '../../common/format.js';
import type { CommandIo } from '../../common/io.js';

interface OperatorFlags extends CommonOptions {
  readonly group: string;
  readonly restTopic?: string;
  readonly retentionAge: number;
  readonly maxPerNamespace: number;
  readonly interval: number;
  readonly apiServer?: string;
  readonly apiTokenFile?: string;
  readonly apiCa?: string;
  readonly metrics?: string;
}

/** The causes are left out: they name addresses, and the listener asks for no token. */
const probeResult = (isHealthy: boolean): ProbeResult => ({
  isHealthy,
  body: isHealthy ? 'ok' : "see the operator's log",
});

export async function runOperatorCommand(io: CommandIo, flags: OperatorFlags): Promise<void> {
  const read = (
    flag: string,
    value: string | undefined,
    reader: (field: ConfigField) => string,
  ): string | undefined => {
    try {
      return value === undefined ? undefined : reader(new ConfigField(value, [flag]));
    } catch (error) {
      throw new UsageError((error as Error).message);
    }
  };
  const { group, interval: intervalMs, retentionAge: retentionAgeMs, maxPerNamespace: perNamespaceMax } = flags;
  read('--group', group, readName);
  if (group.length > groupLengthMax) throw new UsageError(`--group has at most ${groupLengthMax} characters`);
  if (intervalMs < 100 || intervalMs > 3_600_000) throw new UsageError('--interval is between 100ms and 1h');
  const restTopic = read('--rest-topic', flags.restTopic, readTopic);
  if (restTopic !== undefined && /^k8s\.[^.]+\./.test(restTopic))
    throw new UsageError('--rest-topic: a name such as k8s.NAMESPACE.NAME belongs to that namespace; choose another');
  const metrics = read('--metrics', flags.metrics, readListenAddress);
  const given = { apiServer: flags.apiServer, tokenFile: flags.apiTokenFile, caFile: flags.apiCa };
  const apiServer = findApiServer(given, io.env);
  if (apiServer === undefined)
    throw new UsageError('this is not a pod: give --api-server, such as that of kubectl proxy');
  if (!isHttpUrl(apiServer.url)) throw new UsageError('--api-server must be a URL such as https://HOST:6443');

  // Control characters are escaped, because these lines contain parts of users' resources.
  const write = (line: string): void => void io.stderr.write(`${escapeQuotedControls(line.slice(0, -1))}\n`);
  const logger = makeLogger({ level: 'info', format: flags.output === 'json' ? 'json' : 'text' }, { write });
  const settings = { group, restTopic, retentionAgeMs, perNamespaceMax, intervalMs, apiServer };
  await withClient(flags, async (client) => {
    const operator = new Operator({ ...settings, client, logger, signal: io.interrupted });
    const listener =
      metrics === undefined
        ? undefined
        : new HealthServer({
            ...listeningAt(metrics, '--metrics'),
            logger,
            liveness: () => probeResult(operator.isAlive),
            readiness: () => probeResult(operator.isReady),
            metricsText: () => operator.metricsText(),
          });
    const metricsPort = await listener?.run();
    logger.info('the operator runs', { group, apiServer: apiServer.url, metricsPort });
    await operator.run().finally(() => listener?.stop());
  });
}
