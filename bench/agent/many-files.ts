/** What it costs to start on many logs in one directory, and to start again after each of them was rotated. */
import fs from 'node:fs';
import path from 'node:path';
import { setTimeout as delay } from 'node:timers/promises';
import { countRecords, startNode, topic } from '../support/nodes.js';
import { cpuSecondsOf, peakResidentBytesOf } from '../support/proc.js';
import { removeDirectory, scratchDirectory } from '../support/scratch.js';
import { inputs } from './inputs.js';
import type { StartAgent } from './agents.js';

const runMsMax = 600_000;

interface Cost {
  readonly cpuSeconds: number;
  readonly text: string;
}

const secondsSince = (ms: number): string => `${((performance.now() - ms) / 1000).toFixed(1)} s`;

/** Answers the CPU seconds of the first start and of the restart. */
async function measure(start: StartAgent, parent: string, count: number): Promise<[number, number]> {
  const directory = scratchDirectory(parent);
  const logs = path.join(directory, 'logs');
  fs.mkdirSync(logs);
  const files = Array.from({ length: count }, (_, index) => path.join(logs, `job${index}.log`));
  const node = await startNode(path.join(directory, 'data'));
  const { client } = node;
  let written = 0;
  const writeToAll = (): void => {
    for (const file of files) fs.appendFileSync(file, `${inputs.lines.record(written++)}\n`);
  };
  /** Runs an agent until the topic has so many records. */
  const run = async (records: number): Promise<Cost> => {
    const before = await countRecords(client);
    const startedMs = performance.now();
    const agent = start({ node, input: inputs.lines, glob: path.join(logs, '*.log*'), directory });
    const stored = async (wanted: number): Promise<string> => {
      for (let has; (has = await countRecords(client)) < wanted; await delay(50))
        if (agent.hasExited || performance.now() - startedMs > runMsMax)
          throw new Error(`${written} records were written, and ${has} are stored`);
      return secondsSince(startedMs);
    };
    try {
      const [first, last] = [await stored(before + 1), await stored(records)];
      const [cpuSeconds, bytes] = [cpuSecondsOf(agent.pid), peakResidentBytesOf(agent.pid)];
      const signalledMs = performance.now();
      await agent.stop();
      const times = `first line after ${first}, SIGTERM after ${last}, exit ${secondsSince(signalledMs)} later`;
      if ((await countRecords(client)) > written) throw new Error('records were stored twice');
      return { cpuSeconds, text: `${cpuSeconds.toFixed(1)} CPU s, at most ${(bytes / 1e6).toFixed(0)} MB, ${times}` };
    } finally {
      await agent.kill();
    }
  };
  try {
    await client.topics.create(topic);
    console.log(`${count} logs in one directory`);
    writeToAll();
    const first = await run(written);
    console.log(`  first start  ${first.text}`);
    writeToAll();
    for (const file of files) fs.renameSync(file, `${file}.1`);
    writeToAll();
    const restart = await run(written);
    console.log(`  restart      ${restart.text}`);
    writeToAll();
    console.log(`  interrupted  ${(await run(0)).text}`);
    return [first.cpuSeconds, restart.cpuSeconds];
  } finally {
    await node.stop();
    removeDirectory(directory);
  }
}

/** Compares `count` logs with a tenth of them. */
export async function manyFiles(start: StartAgent, directory: string, count: number): Promise<void> {
  const few = await measure(start, directory, count / 10);
  const many = await measure(start, directory, count);
  const [first, restart] = [many[0] / few[0], many[1] / few[1]];
  console.log(`  CPU ratio    first start ${first.toFixed(1)}, restart ${restart.toFixed(1)}`);
}
