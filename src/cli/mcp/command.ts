/** Defines `logboom mcp`. The protocol's library is loaded only when the command runs. */
import type { Command } from 'commander';
import {
  describeDefaultDeadline,
  givenDeadline,
  quickRetry,
  withClient,
  withCommonOptions,
  type CommonOptions,
} from '../common/context.js';
import type { CommandIo } from '../common/io.js';

const examples = `
An assistant starts this command, and speaks the Model Context Protocol on its
standard input and output. The tools are search, count, fields, patterns,
context and sql. They only read, and see what the token may read.

Examples:
  logboom mcp
  logboom mcp --address logs.example:7400 --tls --token-file reader.token
`;

export function addMcpCommand(program: Command, io: CommandIo): void {
  const command = program
    .command('mcp')
    .description('let an assistant search the logs, by the Model Context Protocol')
    .addHelpText('after', examples)
    .action(async (options: CommonOptions) => {
      const { serveTools } = await import('./serve.js');
      if (io.stdin.isTTY === true) io.stderr.write('waiting for an MCP client on standard input; Ctrl-D ends\n');
      const retry = { ...quickRetry(options), awaitsMajority: false };
      await withClient(options, (client) => serveTools(io, client, { deadlineMs: givenDeadline(command) }), { retry });
    });
  describeDefaultDeadline(withCommonOptions(command, io, ['text']), 'none');
}
