/** The agent's metrics and health over HTTP. They are made from its status when somebody asks, and cost nothing otherwise. */
import { once } from 'node:events';
import { createServer } from 'node:http';
import { LogboomError } from '../../base/errors.js';
import type { Metrics } from '../../base/ports/metrics.js';
import { PromMetrics } from '../../platform/prom-metrics.js';
import { problemsOf } from './status.js';
import type { AgentStatus } from './status.js';

export interface MetricsListener {
  readonly address: string;
  close(): void;
}

/** @param address HOST:PORT */
export async function listenForMetrics(
  address: string,
  status: () => AgentStatus,
  droppedLogLines: ReadonlyMap<string, number> = new Map(),
): Promise<MetricsListener> {
  const processMetrics = new PromMetrics();
  const answer = async (route: string | undefined): Promise<[number, string]> => {
    if (route === '/healthz') return [200, 'ok\n'];
    if (route === '/readyz') {
      const { lanes, pipelines } = status();
      const count = [...lanes, ...pipelines].filter(({ problem }) => problem !== undefined).length;
      // The reasons name paths and addresses, and this listener asks for no token.
      return count === 0
        ? [200, 'ok\n']
        : [503, `topics and pipelines that fail: ${count}; see logboom agent status\n`];
    }
    if (route !== '/metrics') return [404, 'there are /metrics, /healthz and /readyz\n'];
    const metrics = new PromMetrics({ processMetrics: false });
    record(metrics, status());
    const dropped = metrics.counter(
      'logboom_agent_log_dropped_lines_total',
      "Lines of the agent's own log that were dropped because the file or the topic did not keep up, by destination.",
    );
    for (const [destination, lines] of droppedLogLines) dropped.add(lines, { destination });
    const own = metrics.registry.getMetricsAsArray().filter(({ name }) => name.includes('_agent_'));
    const texts = await Promise.all(own.map(({ name }) => metrics.registry.getSingleMetricAsString(name)));
    return [200, `${texts.join('\n')}\n${await processMetrics.text()}`];
  };
  const server = createServer((request, response) => {
    answer(request.url?.split('?')[0]).then(
      ([code, body]) =>
        response.writeHead(code, { 'content-type': 'text/plain; version=0.0.4; charset=utf-8' }).end(body),
      () => response.writeHead(500).end(),
    );
  });
  server.maxConnections = 16;
  server.timeout = 30_000;
  const host = address.slice(0, address.lastIndexOf(':'));
  try {
    await once(server.listen(Number(address.slice(host.length + 1)), host.replace(/^\[(.*)\]$/, '$1')), 'listening');
  } catch (cause) {
    processMetrics.close();
    const problem = `metrics: cannot listen on ${address} (${(cause as Error).message}); choose another address`;
    throw new LogboomError('CONFIGURATION_INVALID', problem, { cause });
  }
  server.on('error', () => {});
  return {
    address: `${host}:${(server.address() as { port: number }).port}`,
    close() {
      server.close().closeAllConnections();
      processMetrics.close();
    },
  };
}

function record(metrics: Metrics, status: AgentStatus): void {
  const { lanes, sources, ledger, pipelines } = status;
  const records = metrics.counter(
    'logboom_agent_stored_records_total',
    'Records that the server acknowledged, by topic.',
  );
  const bytes = metrics.counter(
    'logboom_agent_stored_bytes_total',
    'Value bytes of the records that the server acknowledged, by topic.',
  );
  const pending = metrics.gauge('logboom_agent_pending_bytes', 'Bytes read and not yet acknowledged, by topic.');
  const failing = metrics.gauge('logboom_agent_topic_failing', '1 while nothing can be stored in the topic.');
  for (const { topic, storedRecords, storedBytes, pendingBytes, problem } of lanes) {
    records.add(storedRecords, { topic });
    bytes.add(storedBytes, { topic });
    pending.set(pendingBytes, { topic });
    failing.set(problem === undefined ? 0 : 1, { topic });
  }

  const count = metrics.gauge('logboom_agent_sources', 'Files, containers and listeners being read, by pipeline.');
  const lag = metrics.gauge('logboom_agent_lag_bytes', 'Bytes seen in the sources and not yet stored, by pipeline.');
  for (const pipeline of new Set(pipelines.map(({ name }) => name))) {
    const own = sources.filter((source) => source.pipeline === pipeline);
    count.set(own.length, { pipeline });
    lag.set(
      own.reduce((sum, { lagBytes }) => sum + lagBytes, 0),
      { pipeline },
    );
  }

  const losses = metrics.counter('logboom_agent_losses_total', 'Gaps, cut lines and parse failures, by cause.');
  const lost = metrics.counter(
    'logboom_agent_loss_bytes_total',
    'Known size of gaps, cut lines and parse failures, by cause.',
  );
  for (const [cause, total] of Object.entries(ledger.losses)) {
    losses.add(total.count, { cause });
    lost.add(total.bytes, { cause });
  }
  metrics
    .gauge('logboom_agent_ledger_spooled_entries', 'Entries of the loss ledger that the server does not have yet.')
    .set(ledger.spooledEntries);
  metrics.gauge('logboom_agent_problems', 'Problems that "logboom agent status" lists.').set(problemsOf(status).length);
}
