/**
 * Serves the agent's metrics and health over HTTP. Both are computed from its status on request, and cost nothing
 * otherwise.
 */
import type { Logger } from '../../../lib/base/ports/logger.js';
import type { Metrics } from '../../../lib/base/ports/metrics.js';
import { HealthServer, listeningAt, type ProbeResult } from '../../../lib/platform/health-server.js';
import { PromMetrics } from '../../../lib/platform/prom-metrics.js';
import { problemsOf, type AgentStatus } from './status.js';

export interface MetricsListener {
  readonly address: string;
  close(): Promise<void>;
}

const ok: ProbeResult = { isHealthy: true, body: 'ok' };

/** @param address HOST:PORT */
export async function listenForMetrics(
  address: string,
  status: () => AgentStatus,
  logger: Logger,
  droppedLogLines: ReadonlyMap<string, number> = new Map(),
): Promise<MetricsListener> {
  const processMetrics = new PromMetrics();
  const readiness = (): ProbeResult => {
    const { lanes, pipelines } = status();
    const count = [...lanes, ...pipelines].filter(({ problem }) => problem !== undefined).length;
    // The reasons are omitted because they name paths and addresses, and this listener requires no token.
    return count === 0
      ? ok
      : { isHealthy: false, body: `topics and pipelines that fail: ${count}; see logboom agent status` };
  };
  const metricsText = async (): Promise<string> => {
    const metrics = new PromMetrics({ processMetrics: false });
    record(metrics, status());
    const dropped = metrics.counter(
      'logboom_agent_log_dropped_lines_total',
      "Lines of the agent's own log that were dropped because the file or the topic did not keep up, by destination.",
    );
    for (const [destination, lines] of droppedLogLines) dropped.add(lines, { destination });
    return `${metrics.recordedText()}\n${await processMetrics.text()}`;
  };
  const listening = listeningAt(address, 'metrics');
  const server = new HealthServer({ ...listening, logger, liveness: () => ok, readiness, metricsText });
  const port = await server.run().catch((error: unknown) => {
    processMetrics.close();
    throw error;
  });
  return { address: `${listening.host}:${port}`, close: () => server.stop().finally(() => processMetrics.close()) };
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

  const dropped = metrics.counter('logboom_agent_dropped_records_total', 'Records that `drop` left out, by pipeline.');
  const masked = metrics.counter('logboom_agent_masked_matches_total', 'Matches that `mask` replaced, by pipeline.');
  for (const [pipeline, counts] of new Map(pipelines.map((one) => [one.name, one]))) {
    dropped.add(counts.droppedRecords ?? 0, { pipeline });
    masked.add(counts.maskedMatches ?? 0, { pipeline });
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
