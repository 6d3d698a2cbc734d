/** The agent collects files that are written, rotated and destroyed, while it and the cluster are killed. */
import fs from 'node:fs';
import path from 'node:path';
import { expect, onTestFinished, test } from 'vitest';
import { shardOfKey } from '../../../src/lib/base/shards.js';
import { isSoak, rounds } from '../../support/rounds.js';
import { ClusterHosts, pause } from '../support/cluster-hosts.js';
import { SeededRandom, testSeed } from '../support/random.js';
import { temporaryDirectory } from '../support/temporary-directory.js';
import { AgentProcess, fieldsOf, ledgerOf, recordsOf } from './agent-process.js';
import { NumberedLog, rotations } from './numbered-log.js';
import type { LogboomClient } from '../../../src/client/index.js';

const fileCount = rounds(32, 1000);
/** Each has every fault once. */
const roundCount = rounds(1, 2);
/** A round of the soak takes ten minutes on two busy cores. A stall is found sooner, by the wait in which it happens. */
const timeoutMs = (20 + 10 * roundCount) * 60_000;
const topic = 'logs';

class Machine {
  readonly logs: NumberedLog[];
  readonly agent: AgentProcess;
  records = 0;
  readonly #byPath: Map<string, NumberedLog>;
  readonly #directory = fs.realpathSync(temporaryDirectory());
  readonly #client: LogboomClient;
  readonly #random: SeededRandom;
  #version = 0;
  #storedVersion = 0;

  constructor(cluster: ClusterHosts, random: SeededRandom) {
    this.#client = cluster.client({ retry: { attemptsMax: 2000, delayMsMax: 100 } });
    this.#random = random;
    this.logs = Array.from({ length: fileCount }, (_, index) => {
      const isMultiline = Math.floor(index / rotations.length) % 4 === 3;
      const directory = path.join(this.#directory, isMultiline ? 'traces' : 'plain', `service-${index % 20}`);
      fs.mkdirSync(directory, { recursive: true });
      return new NumberedLog(`${directory}/app-${index}.log`, rotations[index % rotations.length]!, isMultiline);
    });
    this.#byPath = new Map(this.logs.map((log) => [log.path, log]));
    this.agent = new AgentProcess(cluster.hosts.map(({ address }) => address).join(','), this.#settings());
  }

  /** Writes, rotates and destroys files for a while. */
  async work(): Promise<void> {
    const random = this.#random;
    for (let step = 0; step < rounds(10, 40); step += 1) {
      for (let count = 0; count < rounds(10, 50); count += 1) {
        // A few files get half of all that happens.
        const log = this.logs[random.below(random.below(2) === 0 ? 32 : fileCount)]!;
        const chance = random.below(100);
        if (chance < 10) log.rotate(random);
        else if (chance < 12) log.destroy(chance === 10 ? 'truncate' : 'delete', random);
        else log.write(chance < 14 ? random.between(500, 1500) : random.between(1, 20));
      }
      await pause(20);
    }
  }

  note(event: string): void {
    for (const log of this.logs) log.history.push(`[${event} at ${log.written}]`);
  }

  /** Changes both pipelines. Every other version also has far fewer descriptors than files, from the next start on. */
  reconfigure(): void {
    this.#version += 1;
    this.agent.configure(this.#settings());
  }

  /** Checks the records that were stored since the last call. */
  async check(): Promise<void> {
    const faults: string[] = [];
    for (const record of await recordsOf(this.#client, topic, this.records)) {
      const { file = '', version } = fieldsOf(record);
      const log = this.#byPath.get(file) ?? expect.unreachable(`${record.text} has the label file=${file}`);
      const fault = log.check(record.text);
      if (fault !== undefined) faults.push(fault);
      this.#storedVersion = Number(version);
      this.records += 1;
    }
    if (faults.length > 0) throw new Error(faults.slice(0, 10).join('\n'));
  }

  /** Waits until the agent runs its latest configuration, and has stored a line that is written now. */
  async progress(): Promise<void> {
    const log = this.logs[this.#random.below(rotations.length)]!;
    log.write(1);
    const { written } = log;
    await this.agent.until(async () => {
      await this.check();
      if (log.stored < written) return log.describe();
      if (this.#storedVersion === this.#version) return false;
      log.write(1);
      return `version ${this.#version} of the configuration`;
    });
  }

  async catchUp(): Promise<void> {
    for (const log of this.logs) log.write(1);
    await this.agent.until(async () => {
      await this.check();
      return this.logs.find((log) => log.stored < log.written)?.describe() ?? false;
    });
  }

  /** The ledger has an entry for each gap, claims no more than is missing, and has nothing on other files. */
  async checkLedger(): Promise<void> {
    await this.agent.until(async () => {
      const entries = await ledgerOf(this.#client);
      for (const entry of entries) {
        const log = this.#byPath.get(entry.labels['file'] ?? '');
        expect(log?.destroyed.length, `${JSON.stringify(entry)} of ${log?.describe()}`).toBeGreaterThan(0);
      }
      for (const log of this.logs) {
        const own = entries.filter(({ labels }) => labels['file'] === log.path);
        const about = `${JSON.stringify({ gaps: log.gaps, entries: own })} of ${log.describe()}`;
        if (own.reduce((sum, { count }) => sum + count, 0) < log.gaps.length) return `an entry for ${about}`;
        const missingBytes = log.gaps.reduce((sum, gap) => sum + log.bytesOf(gap), 0);
        for (const { bytes, count } of own) expect(bytes / count, about).toBeLessThanOrEqual(missingBytes);
      }
      return false;
    });
  }

  #settings(): object {
    const common = { topic, labels: { version: String(this.#version) } };
    const multiline = { start: String.raw`^\d`, timeout: '200ms' };
    return {
      limits: this.#version % 2 === 0 ? {} : { openFiles: fileCount / 4 },
      pipelines: [
        { name: 'plain', files: `${this.#directory}/plain/**/*.log`, ...common },
        { name: 'traces', files: `${this.#directory}/traces/*/*.log`, multiline, ...common },
      ],
    };
  }
}

const stateFilesOf = ({ stateDirectory }: AgentProcess): string[] =>
  fs
    .readdirSync(stateDirectory, { withFileTypes: true })
    .filter((entry) => entry.isFile())
    .map(({ name }) => path.join(stateDirectory, name));

/** What a power loss leaves of files that were not synced: nothing, a part, or zeros. */
function damage(file: string, random: SeededRandom): void {
  const bytes = fs.readFileSync(file);
  fs.writeFileSync(
    file,
    random.pick([Buffer.alloc(0), bytes.subarray(0, bytes.length / 2), Buffer.alloc(bytes.length)]),
  );
}

test('every line is stored once and in order, or is in the ledger', { timeout: timeoutMs }, async () => {
  const random = new SeededRandom(testSeed());
  const cluster = await (isSoak ? ClusterHosts.make({ partitions: 2 }) : ClusterHosts.alone({ partitions: 1 }));
  await cluster.start();
  const machine = new Machine(cluster, random);
  const { agent } = machine;
  const restart = async (signal: 'SIGKILL' | 'SIGTERM', meanwhile?: () => void): Promise<void> => {
    expect(await agent.stop(signal)).toBe(signal === 'SIGTERM' ? 0 : null);
    meanwhile?.();
    await machine.work();
    agent.start();
  };
  /** The ledger's spool is synced, and has the only copy of an entry that is not sent yet. */
  const sendLedger = async (): Promise<void> => {
    await machine.catchUp();
    await machine.checkLedger();
  };
  const faults: Record<string, () => Promise<void> | void> = {
    reload: () => machine.reconfigure(),
    'agent killed': () => restart('SIGKILL'),
    'node killed': async () => {
      await random.pick(cluster.hosts).process.kill();
      await machine.work();
      await cluster.start();
    },
    'state deleted': async () => {
      await sendLedger();
      await restart('SIGKILL', () => fs.rmSync(agent.stateDirectory, { recursive: true }));
    },
    'power loss': async () => {
      await cluster.killAll();
      const unsynced = (file: string): boolean => !path.basename(file).startsWith('ledger');
      await restart('SIGKILL', () =>
        stateFilesOf(agent)
          .filter(unsynced)
          .forEach((file) => damage(file, random)),
      );
      await machine.work();
      await cluster.start();
    },
    ...(isSoak && {
      'agent stopped': () => restart('SIGTERM'),
      'agent killed while it starts': async () => {
        await restart('SIGKILL');
        await pause(random.below(2000));
        await restart('SIGKILL');
      },
      'agent killed without a server': async () => {
        await cluster.killAll();
        await machine.work();
        await restart('SIGKILL');
        await machine.work();
        await cluster.start();
      },
    }),
  };

  agent.start();
  await machine.catchUp();
  for (let round = 1; round <= roundCount; round += 1) {
    for (const [name, fault] of Object.entries(faults)) {
      await machine.work();
      machine.note(name);
      await fault();
      await machine.work();
      await machine.progress();
      if (isSoak) console.log(`round ${round}, ${name}: ${machine.records} records stored`);
    }
    await sendLedger();
    const gaps = machine.logs.flatMap((log) => log.gaps).length;
    if (isSoak) console.log(`round ${round}: ${gaps} gaps in the ledger`);
  }
  expect(await agent.stop('SIGTERM')).toBe(0);
  await machine.check();
  expect(machine.logs.filter((log) => log.stored !== log.written).map((log) => log.describe())).toEqual([]);
  expect(
    machine.logs.flatMap((log) => log.gaps).length,
    'gaps, without which the ledger is not tested',
  ).toBeGreaterThan(0);
});

test('a running agent moves to a new shard, and each line is stored once through kills', async () => {
  // Only the soak has the time and the nodes for a topic that grows by itself.
  const settings = { partitions: 4, newTopics: { maxShards: 4 } };
  const cluster = await (isSoak ? ClusterHosts.make(settings) : ClusterHosts.alone(settings));
  await cluster.start();
  const client = cluster.client({ retry: { attemptsMax: 2000, delayMsMax: 100 } });
  const file = path.join(temporaryDirectory(), 'app.log');
  const agent = new AgentProcess(cluster.hosts.map(({ address }) => address).join(','), {
    pipelines: [{ name: 'app', files: file, topic }],
  });
  let written = 0;
  const write = (): void => {
    const lines = Array.from({ length: rounds(5, 100) }, () => `${written++} `.padEnd(rounds(20, 2000), 'x'));
    fs.appendFileSync(file, `${lines.join('\n')}\n`);
  };
  const writing = setInterval(write, 50);
  onTestFinished(() => clearInterval(writing));
  const storedByShard = async (): Promise<number[]> =>
    (await client.topics.ensure(topic)).shards.map(({ nextSeq }) => nextSeq);
  agent.start();
  await agent.until(async () => (await storedByShard())[0] === 0 && 'a first line');

  const [first] = await client.readPage(topic, { limit: 1 });
  const identity = first!.producer!.id;
  // One agent in four belongs in the first of four shards, and needs a further growth in order to move.
  const shards = [4, 5, 6, 7, 8, 9, 10, 11, 12, 13].find((count) => shardOfKey(identity, count) > 0)!;
  if (isSoak) await agent.until(async () => (await storedByShard()).length < 4 && 'a growth');
  if (!isSoak || shards > 4) await client.topics.update(topic, { shards });
  const target = shardOfKey(identity, shards);
  await agent.until(async () => !(await storedByShard())[target] && `a line in shard ${target}`);

  await Promise.all([agent.stop('SIGKILL'), cluster.node(1).process.kill()]);
  fs.rmSync(agent.stateDirectory, { recursive: true });
  await cluster.start();
  agent.start();
  clearInterval(writing);
  write();
  await agent.until(async () => (await storedByShard()).reduce((sum, count) => sum + count) < written && 'lines');
  expect(await agent.stop('SIGTERM')).toBe(0);
  const numbers: number[] = [];
  for await (const { text } of client.readTopic(topic)) numbers.push(Number.parseInt(text));
  expect(numbers).toEqual(Array.from({ length: written }, (_, index) => index));
});
