/** The tools of `logboom mcp`. Their results are prose, so only their names, their inputs and their success are facts. */
import { Client } from '@modelcontextprotocol/client';
import { StdioClientTransport } from '@modelcontextprotocol/client/stdio';
import { expect, onTestFinished } from 'vitest';
import type { Build } from '../support/build.js';
import { jsonFacts } from './output.js';
import { inputFacts } from './schemas.js';

const calls = {
  search: { query: 'level:error' },
  count: { query: '{topic="web"}', by: ['host'], step: '5m' },
  fields: { query: 'level:error', since: 'all' },
  patterns: { query: 'level:error', compare: '1h' },
  context: { id: 'web#0:0' },
  sql: { statement: 'SELECT line FROM web' },
};

/** `env` must lead to a node with records in the topic `web`. */
export async function mcpFacts(build: Build, env: Record<string, string>): Promise<string[]> {
  const assistant = new Client({ name: 'test', version: '1' });
  onTestFinished(() => assistant.close());
  const args = [build.path('bin/logboom.cjs'), 'mcp'];
  await assistant.connect(new StdioClientTransport({ command: process.execPath, args, env }));
  const facts = (await assistant.listTools()).tools.flatMap(({ name, inputSchema, annotations }) => [
    `mcp ${name} only reads: ${annotations?.readOnlyHint}`,
    ...inputFacts(`mcp ${name} input`, inputSchema),
  ]);
  for (const [name, input] of Object.entries(calls)) {
    const { content, isError = false } = await assistant.callTool({ name, arguments: input });
    expect(isError, JSON.stringify(content)).toBe(false);
    facts.push(...jsonFacts(`mcp ${name} content`, content));
  }
  return facts;
}
