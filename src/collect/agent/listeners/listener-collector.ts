/** Runs the pipelines whose source is syslog or Lumberjack, with the listeners that the server uses. */
import { withAnySignal } from '../../../lib/async/abort.js';
import { isLogboomError, LogboomError } from '../../../lib/base/errors.js';
import { isLoopback } from '../../../lib/base/address.js';
import { sleep } from '../../../lib/base/ports/clock.js';
import { findTimeZone } from '../../../lib/parsers/time/time-zone.js';
import { nodeClock } from '../../../lib/platform/node-clock.js';
import { LumberjackListener } from '../../../services/protocols/lumberjack/lumberjack-listener.js';
import { SyslogListener, type SyslogOptions } from '../../../services/protocols/syslog/syslog-listener.js';
import type { ListenerSettings } from '../config/settings.js';
import { watchCertificate } from './listener-certificate.js';
import { Continuations } from './continuations.js';
import { ListenerSink, receiverLimits } from './listener-sink.js';
import { MessageJoiner } from './message-joiner.js';
import type { ListenerSource } from '../../../server/pipelines/pipeline.js';
import type { Task, Workers } from '../../../lib/platform/worker-pool.js';
import type { CollectorParts, PreparedPipeline } from '../common/parts.js';
import type { SourceCollector } from '../common/source.js';

/** The section `listeners` of the agent's configuration. */
export interface ListenerOptions extends ListenerSettings {
  /** How long a listener that stops may take to store what it has received. */
  readonly drainMs?: number | undefined;
}

type ListenerPipeline = PreparedPipeline<ListenerSource>;

/** An agent runs no consensus, so its main thread may inflate a Lumberjack window. */
const mainThread: Workers = {
  run: async <Input, Output>(task: unknown, input: Input) => await (task as Task<Input, Output>).run(input),
};

export class ListenerCollector implements SourceCollector<ListenerPipeline> {
  readonly #parts: CollectorParts;
  readonly #options: ListenerOptions;
  /** Maps each running pipeline to the function that stops it. */
  readonly #running = new Map<ListenerPipeline, () => Promise<void>>();

  constructor(parts: CollectorParts, options: ListenerOptions = {}) {
    this.#parts = parts;
    this.#options = options;
  }

  async apply(pipelines: readonly ListenerPipeline[]): Promise<ReadonlyMap<string, Error>> {
    // Removed pipelines stop first, because their successors may need the same ports.
    const gone = [...this.#running].filter(([pipeline]) => !pipelines.includes(pipeline));
    for (const [pipeline] of gone) this.#running.delete(pipeline);
    await Promise.all(gone.map(([, stop]) => stop()));
    const problems = new Map<string, Error>();
    for (const pipeline of pipelines) {
      try {
        if (!this.#running.has(pipeline)) this.#running.set(pipeline, await this.#start(pipeline));
      } catch (error) {
        problems.set(pipeline.name, error as Error);
      }
    }
    return problems;
  }

  /** Must be called while delivery still runs, so that the received messages are stored. */
  async close(): Promise<void> {
    await this.apply([]);
  }

  async #start(pipeline: ListenerPipeline): Promise<() => Promise<void>> {
    const { source } = pipeline;
    const { host, port } = this.#checkedAddress(pipeline);
    const { certificateFile, keyFile = '', clientCaFile } = this.#options;
    const { messageBytes = 128 * 1024, queueBytes = 16 * 2 ** 20, drainMs = 5000 } = this.#options;
    const tls =
      certificateFile === undefined || source.tls === false
        ? undefined
        : await watchCertificate({ certificateFile, keyFile, clientCaFile }, this.#parts.logger);
    const sink = new ListenerSink(this.#parts, `${source.type}:${source.listen}`, pipeline);
    const parts = { ...receiverLimits, clock: nodeClock, workers: mainThread, sink, host, port, tls, drainMs };
    const { udp = 'auto', timeZone = 'local' } = source;
    const continuations = pipeline.redactor && new Continuations(pipeline.redactor, (bytes) => sink.withheld(bytes));
    const newFilter: SyslogOptions['newFilter'] =
      continuations && ((store) => new MessageJoiner(continuations, messageBytes, store));
    const listener =
      source.type === 'syslog'
        ? new SyslogListener(parts, { udp, timeZone, messageBytes, queueBytes, newFilter })
        : new LumberjackListener(parts);
    const stop = async (): Promise<void> => {
      listener.stop();
      await Promise.all([sink.close(), tls?.stop()]);
    };
    try {
      this.#parts.logger.info('the agent listens', { pipeline: pipeline.name, address: await listener.run() });
    } catch (error) {
      await stop();
      throw bindError(error, source.listen);
    }
    return async () => {
      const drained = new AbortController();
      void listener.drain().then(() => drained.abort());
      await withAnySignal([drained.signal, sink.closed], (signal) => sleep(nodeClock, drainMs, signal));
      await stop();
    };
  }

  /** @throws LogboomError CONFIGURATION_INVALID */
  #checkedAddress({ source, mayRead }: ListenerPipeline): { host: string; port: number } {
    const { listen, timeZone = 'local' } = source;
    const [, host, port] = /^(.+):(\d{1,5})$/.exec(listen) ?? [];
    if (host === undefined) throw invalid(`listen must be HOST:PORT, such as 127.0.0.1:5514; it is ${listen}`);
    if (!mayRead(`listen:${listen}`))
      throw invalid(
        `this agent lets no central pipeline listen on ${listen}: allow listen:${listen} in its configuration`,
      );
    if (findTimeZone(timeZone) === undefined)
      throw invalid(`there is no time zone ${timeZone}; write local, UTC, +05:30 or a name such as Europe/Berlin`);
    const taken = [...this.#running.keys()].find((other) => other.source.listen === listen);
    if (taken !== undefined) throw invalid(`the pipeline ${taken.name} listens on ${listen}: choose another port`);
    const gap = isLoopback(host) ? undefined : securityGap(source, this.#options);
    if (gap === undefined) return { host, port: Number(port) };
    throw invalid(
      `other machines reach ${host}, and ${gap}: anyone who can reach the port could write records. ` +
        'Change that, listen on 127.0.0.1, or set listeners.allowInsecure if the network is trusted',
    );
  }
}

/** A listener beyond loopback must use TLS and authenticate its senders, as on the server. */
function securityGap(source: ListenerSource, options: ListenerOptions): string | undefined {
  if (options.allowInsecure === true) return undefined;
  if (options.certificateFile === undefined) return 'listeners.certificateFile is not set';
  if (options.clientCaFile === undefined) return 'listeners.clientCaFile is not set';
  if (source.tls === false) return 'the source has tls: false';
  return source.udp === true ? 'the source has udp: true' : undefined;
}

const invalid = (message: string): LogboomError => new LogboomError('CONFIGURATION_INVALID', message);

/** The listener's own message names a setting of the server. */
function bindError(error: unknown, listen: string): unknown {
  if (!isLogboomError(error) || !(error.cause instanceof Error)) return error;
  const cause = error.reason === 'ADDRESS_IN_USE' ? 'another process uses it' : error.cause.message;
  return new LogboomError(error.reason, `cannot listen on ${listen}: ${cause}; change listen in the source`);
}
