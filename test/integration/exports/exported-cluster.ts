/** Three nodes that export a topic while records are appended to it, and what must be true of the files. */
import { readFileSync } from 'node:fs';
import path from 'node:path';
import { expect, onTestFailed, onTestFinished } from 'vitest';
import type { CreateExportOptions, LogboomClient, ReadOptions } from '../../../src/client/index.js';
import { eventually } from '../../support/patience.js';
import { ClusterHosts, pause } from '../support/cluster-hosts.js';
import { S3Server } from '../support/s3-server.js';
import { temporaryDirectory } from '../support/temporary-directory.js';
import { patient } from '../support/written-cluster.js';
import { exportedNames, exportedRows, type Row } from './exported-files.js';

export const topic = 'web';
export const exportName = 'lake';

export interface Place {
  /** The entry of `export.allowedLocations`. */
  readonly url: string;
  /** Where its objects are files. */
  readonly directory: string;
  readonly format: Pick<CreateExportOptions, 'format' | 'compression'>;
}

export function directoryPlace(): Place {
  const directory = temporaryDirectory();
  return { url: directory, directory, format: { format: 'json', compression: 'gzip' } };
}

export async function s3Place(): Promise<Place & { readonly server: S3Server }> {
  const server = await S3Server.start();
  const format = { format: 'parquet', compression: 'snappy' } as const;
  return { url: server.repositoryUrl('lake'), directory: server.pathOf('lake'), format, server };
}

const textOf = ({ shard, seq, line }: Row): string => `${shard} ${seq} ${line}`;

export class ExportedCluster {
  readonly cluster: ClusterHosts;
  readonly client: LogboomClient;
  readonly #place: Place;
  readonly #acknowledged: string[] = [];
  /** The bytes of every file that was seen, by its name. */
  readonly #seen = new Map<string, Buffer>();
  readonly #stopped = new AbortController();
  #appending: Promise<unknown> = Promise.resolve();

  private constructor(cluster: ClusterHosts, place: Place) {
    this.cluster = cluster;
    this.client = cluster.client({ ...patient, deadlineMs: 60_000 });
    this.#place = place;
  }

  /** Files are due every second. */
  static async start(
    place: Place,
    { program, retentionAgeMs }: { readonly program?: readonly string[]; readonly retentionAgeMs?: number } = {},
  ): Promise<ExportedCluster> {
    const cluster = await ClusterHosts.make({
      partitions: 3,
      disk: { lowWaterMarkBytes: 0 },
      retention: { checkIntervalMs: 200 },
      export: { allowedLocations: [place.url] },
    });
    for (const host of cluster.hosts) host.program = program ?? host.program;
    onTestFailed(() => console.error(cluster.hosts.map((host) => host.process.log.slice(-3000)).join('\n')));
    await cluster.start();
    const running = new ExportedCluster(cluster, place);
    const { client } = running;
    // Topics and exports are refused until the new cluster has raised its feature level.
    const { shards } = await eventually(() =>
      client.topics.create(topic, { shards: 3, retentionAgeMs, ifNotExists: true }),
    );
    // An election may leave open whether it was created, or only its marker written.
    await eventually(async () => {
      if ((await client.exports.list()).length > 0) return;
      await client.exports.create(exportName, {
        topic,
        location: place.url,
        ...place.format,
        fileAgeMs: 1000,
        adopt: true,
      });
    });
    running.#appending = Promise.all(shards.map(({ name }, shard) => running.#append(name, shard)));
    running.#appending.catch(() => {});
    onTestFinished(() => running.#stopped.abort());
    return running;
  }

  async #append(stream: string, shard: number): Promise<void> {
    const appender = await this.client.appender(stream, { giveUpAfterMs: 600_000 });
    for (let count = 0; !this.#stopped.signal.aborted; await pause(50)) {
      const lines = Array.from({ length: 1 + (count % 7) }, () => `record ${count++} for ${stream}`);
      const results = await Promise.all(lines.map((line) => appender.append(line)));
      results.forEach(({ seq }, index) => this.#acknowledged.push(textOf({ shard, seq, line: lines[index]! })));
    }
    await appender.close();
  }

  /** Resolves when every shard's export has passed what the shard has now, with no flush to drive it. */
  async catchesUp(): Promise<void> {
    const ends = (await this.client.topics.get(topic)).shards.map(({ nextSeq }) => nextSeq);
    await eventually(async () => {
      await pause(200);
      const { shards } = await this.client.exports.describe(exportName);
      expect(
        ends.filter((end, shard) => !(shards[shard]!.nextSeq >= end)),
        JSON.stringify(shards),
      ).toEqual([]);
    });
  }

  /**
   * What holds at every moment: each file that a reader of the folder would take is whole, has the records that its name says, and
   * has never changed, and no record is in two. Answers the rows.
   */
  async checkFiles(): Promise<string[]> {
    const { directory } = this.#place;
    const names = exportedNames(directory);
    expect(names).toEqual(expect.arrayContaining([...this.#seen.keys()]));
    const rows: Row[] = [];
    for (const name of names) {
      const file = path.join(directory, name);
      const bytes = readFileSync(file);
      expect(bytes.equals(this.#seen.get(name) ?? bytes), `${name} is as it was`).toBe(true);
      this.#seen.set(name, bytes);
      rows.push(...(await exportedRows(directory, name)));
    }
    expect(new Set(rows.map(({ shard, seq }) => `${shard} ${seq}`)).size).toBe(rows.length);
    return rows.map(textOf);
  }

  /** Stops appending. The files, and the archive through every node, have each acknowledged record once, and nothing else. */
  async check(): Promise<void> {
    this.#stopped.abort();
    await this.#appending;
    await this.catchesUp();
    const flushed = await this.client.exports.flush(exportName);
    const expected = this.#acknowledged.toSorted();
    expect(expected.length).toBeGreaterThan(0);
    expect((await this.checkFiles()).toSorted()).toEqual(expected);
    expect(flushed).toMatchObject({ state: 'running', lagRecords: 0, lostRecords: 0, objects: this.#seen.size });
    for (const host of this.cluster.hosts)
      expect((await readAll(host.client(patient), { archive: exportName })).toSorted()).toEqual(expected);
  }
}

export async function readAll(client: LogboomClient, options: ReadOptions): Promise<string[]> {
  const found: string[] = [];
  for await (const { shard, seq, text } of client.readTopic(topic, { deadlineMs: 60_000, ...options }))
    found.push(textOf({ shard, seq, line: text }));
  return found;
}
