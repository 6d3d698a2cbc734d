/** Runs a node as the main job of a process, with signal handling and an exit code. */
import { StopRequests } from '../lib/async/stop-requests.js';
import { OwnLog } from '../lib/own-logs/own-log.js';
import { limitingGroup, thisMachine } from '../lib/platform/container.js';
import { sizeHeapByLoad } from '../lib/platform/heap-sizing.js';
import { returnFreedMemory } from '../lib/platform/malloc.js';
import { memoryBytesMin, type Configuration } from '../server/config/index.js';
import { nodeNameOf, startNode, type RunningNode, type StartOptions } from './node-process.js';
import { isRuntimeTuned } from '../lib/platform/runtime-tuning.js';
import type { Logger } from '../lib/base/ports/logger.js';

export interface RunNodeOptions {
  /** This callback runs once the node serves, for example to print a banner. */
  readonly onStarted?: (node: RunningNode) => void;
  /** Replaces the log that the configuration describes. It is closed with the node. */
  readonly log?: OwnLog;
  readonly makeLinks?: StartOptions['makeLinks'];
}

const stopSignals = ['SIGTERM', 'SIGINT'] as const;

/**
 * Starts a node and runs it until the first SIGTERM or SIGINT, which stops it: calls in flight are answered, everything
 * is flushed, and the next start replays nothing. A second signal ends the process at once, with code 1; what was
 * acknowledged is safe all the same. A signal during a start ends it at once too: nothing was acknowledged yet. The same
 * signal delivered twice within a second is one (see {@link StopRequests}).
 *
 * Resolves with the exit code when the node has stopped.
 *
 * @throws LogboomError of `startNode`
 */
export async function runNode(configuration: Configuration, options: RunNodeOptions = {}): Promise<number> {
  const log = options.log ?? new OwnLog(configuration.log, nodeNameOf(configuration));
  const { logger } = log;
  manageMemory(logger);
  let node: RunningNode | undefined;
  let finish: (code: Promise<number>) => void = () => {};
  const finished = new Promise<number>((resolve) => (finish = resolve));

  const requests = new StopRequests();
  const onSignal = (signal: NodeJS.Signals): void => {
    if (!node) {
      logger.info('stopped while starting', { signal });
      process.exit(0);
    }
    const request = requests.take(signal, performance.now());
    if (request === 'echo') return;
    if (request === 'now') {
      logger.warn('second signal received; exiting immediately', { signal });
      process.exit(1);
    }
    logger.info('the node is stopping', { signal });
    finish(
      node.stop().then(
        () => 0,
        () => 1,
      ),
    );
  };

  // The clock's timers do not keep a process alive, and until the node listens there may be nothing else that does: a start
  // that replays the log sometimes only waits for the next flush.
  const alive = setInterval(() => {}, 60_000);
  for (const signal of stopSignals) process.on(signal, onSignal);
  try {
    const { makeLinks } = options;
    node = await startNode(configuration, { logger, log, ...(makeLinks === undefined ? {} : { makeLinks }) });
    options.onStarted?.(node);
    return await finished;
  } catch (error) {
    log.failed(error);
    throw error;
  } finally {
    log.close();
    clearInterval(alive);
    for (const signal of stopSignals) process.off(signal, onSignal);
  }
}

function manageMemory(logger: Logger): void {
  if (!isRuntimeTuned) logger.info('the tuning of V8 and glibc is off (LOGBOOM_RUNTIME_TUNING)');
  sizeHeapByLoad();
  const cause = returnFreedMemory()?.message.split('\n')[0];
  if (cause !== undefined)
    logger.info('freed memory stays with the node; giving it back needs glibc and the optional package koffi', {
      cause,
    });
  const { limitBytes } = thisMachine();
  if (limitBytes === undefined) return;
  const fields = { limitBytes, cgroup: limitingGroup() };
  if (limitBytes < memoryBytesMin) logger.warn('the memory limit is too low; give the node at least 512 MB', fields);
  else logger.info('the node runs under a memory limit', fields);
}
