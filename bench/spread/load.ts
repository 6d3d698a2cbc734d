/** The load of a cluster: the pushes of the month's company, and scans of them, sent to all nodes in turn. */
import { readPieces } from '../corpus/corpus.js';
import { call, push } from '../driver/systems.js';
import { Company, dayMs, monthDays } from '../month/company.js';
import type { Cluster } from '../support/nodes.js';

const scansPerRound = 3;

export class Load {
  readonly #cluster: Cluster;
  readonly #pieces = readPieces().pieces;
  readonly #endMs = Math.floor(Date.now() / dayMs) * dayMs;
  #turn = 0;
  #seed = 0;
  #lines = 0;

  constructor(cluster: Cluster) {
    this.#cluster = cluster;
  }

  async send(bytes: number, connections: number): Promise<void> {
    const company = new Company({ bytes, seed: ++this.#seed, endMs: this.#endMs }, this.#pieces);
    const showProgress = (): void => console.log(`  sent ${(company.bytes / 1e6).toFixed(0)} MB`);
    const timer = setInterval(showProgress, 30_000).unref();
    const bodies = company.pushes();
    const sendSome = async (): Promise<void> => {
      for (const body of bodies) await push(this.#nextUrl('push'), body);
    };
    await Promise.all(Array.from({ length: connections }, sendSome));
    clearInterval(timer);
    this.#lines += company.lines;
  }

  /** Counts all lines with an expression that no index can answer. @throws Error if a count is wrong */
  async scan(): Promise<void> {
    for (let scan = 0; scan < scansPerRound; scan += 1) {
      const query = `sum(count_over_time({cluster="prod"} !~ \`[,;]\\s{${200 + scan}}\` [${monthDays + 1}d]))`;
      const answer = await call(this.#nextUrl(`query?time=${this.#endMs / 1000}&query=${encodeURIComponent(query)}`));
      const { data } = JSON.parse(answer) as { data: { result: { value: [number, string] }[] } };
      const counted = Number(data.result[0]?.value[1]);
      if (counted !== this.#lines) throw new Error(`a scan counted ${counted} of ${this.#lines} lines`);
    }
  }

  #nextUrl(route: string): string {
    const { nodes } = this.#cluster;
    return `${nodes[this.#turn++ % nodes.length]?.apiUrl}/loki/api/v1/${route}`;
  }
}
