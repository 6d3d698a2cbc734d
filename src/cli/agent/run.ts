import { hostname } from 'node:os';
import path from 'node:path';
import type { Command } from 'commander';
import { runAgent } from '../../collect/agent/agent.js';
import { collectDeadBuffers } from '../../collect/agent/dead-buffers.js';
import { ClientZstd } from '../../lib/zstd/client-zstd.js';
import { nodePorts } from '../../client/common/ports.js';
import { OwnLog } from '../../lib/own-logs/own-log.js';
import { completeAddresses } from '../common/address.js';
import { withClient } from '../common/context.js';
import { UsageError } from '../common/failure.js';
import { escapeQuotedControls } from '../common/format.js';
import type { CommandIo } from '../common/io.js';
import { configurationOf, connectionOf, pathKindOf, withAgentHint, type AgentFlags } from './flags.js';

export async function runAgentCommand(io: CommandIo, globs: readonly string[], command: Command): Promise<void> {
  const flags = command.opts<AgentFlags>();
  if (flags.pipeline !== undefined) throw new UsageError('--pipeline is for --dry-run');
  const configuration = configurationOf(io, command, globs);
  if (
    globs.length === 0 &&
    !flags.containers &&
    !flags.journald &&
    flags.config === undefined &&
    flags.group === undefined
  )
    throw new UsageError("there is nothing to collect: give --topic NAME 'GLOB', --config FILE or --group NAME");

  let isReloadWanted = false;
  const onHangup = (): void => void (isReloadWanted = true);
  const takeReloadRequest = (): boolean => {
    const wasWanted = isReloadWanted;
    isReloadWanted = false;
    return wasWanted;
  };
  const stopCollecting = collectDeadBuffers();
  process.on('SIGHUP', onHangup);
  // An agent goes on when the reader of its log is gone.
  io.stderr.on('error', () => {});
  const opened: { log?: OwnLog } = {};
  try {
    await withAgentHint(async () => {
      const settings = await configuration.loadRunnable();
      // Control characters are escaped, because these lines contain file names and parts of records.
      const write = (line: string): void => void io.stderr.write(`${escapeQuotedControls(line.slice(0, -1))}\n`);
      const log = new OwnLog({ level: 'info', format: 'text', ...settings.log }, settings.name ?? hostname(), {
        write,
      });
      opened.log = log;
      const { logger } = log;
      const example = expandedGlob(globs);
      if (example !== undefined)
        logger.warn('only the named files are followed; if the shell expanded a glob, quote it to get new files too', {
          example,
        });
      const connection = connectionOf(flags, settings);
      const address = completeAddresses(connection.address);
      const parts = {
        configuration,
        settings,
        address,
        logger,
        log,
        version: command.parent?.version() ?? '',
        signal: io.interrupted,
        takeReloadRequest,
      };
      const ports = { ...nodePorts, makeCompressor: () => new ClientZstd({ inline: true }) };
      await withClient(connection, (client) => runAgent({ ...parts, client }), { retry: {} }, ports);
    });
  } catch (error) {
    opened.log?.failed(error);
    throw error;
  } finally {
    opened.log?.close();
    stopCollecting();
    process.off('SIGHUP', onHangup);
  }
}

/** Returns the glob that a shell probably expanded into these names, if any. */
function expandedGlob(names: readonly string[]): string | undefined {
  const globs = names
    .filter((name) => pathKindOf(name) === 'file')
    .map((name) => path.join(path.dirname(name), `*${path.extname(name)}`));
  const repeated = globs.find((glob, index) => globs.indexOf(glob) < index);
  return repeated === undefined ? undefined : `'${repeated}'`;
}
