/** All applications of a run, from their first call to the last look at what they have stored. */
import type { StreamBooks } from '../checkers/stream-books.js';
import { TopicBook } from '../checkers/topic-book.js';
import type { Cluster } from '../nodes/cluster.js';
import { firstMachine } from './client-machine.js';
import {
  type Application,
  type ApplicationParts,
  ClosingApplication,
  FollowingApplication,
  ReadingApplication,
  streamsOf,
  WritingApplication,
} from './applications.js';
import { CheckpointBook, checkpointedStream, CheckpointKeeper } from './checkpoint-keepers.js';
import { ClosingTopicKeeper, sharedTopic, TopicKeeper } from './topic-applications.js';

export class ApplicationGroup {
  readonly #left = new Set<Application>();
  readonly #cluster: Cluster;
  readonly #isRunning: () => boolean;
  readonly #applications: number;
  readonly #working: readonly Application[];
  readonly #following: readonly FollowingApplication[];
  readonly #closing: readonly Application[];

  constructor(cluster: Cluster, books: StreamBooks, isRunning: () => boolean) {
    this.#cluster = cluster;
    this.#isRunning = isRunning;
    let id = 0;
    const each = <Made>(make: (parts: ApplicationParts) => Made): readonly Made[] =>
      streamsOf(cluster).map((stream) => {
        id += 1;
        return make({ cluster, books, id, stream, isRunning });
      });
    const writers = each((parts) => new WritingApplication(parts));
    // Two that write to one stream get in each other's way. Through one client they share its sessions.
    const shareClients = cluster.random('clients of applications').chance(0.5);
    const others = each((parts) => {
      const partner = shareClients ? writers.find(({ stream }) => stream.name === parts.stream.name) : undefined;
      return new WritingApplication({ ...parts, partner });
    }).slice(1);
    this.#following = each((parts) => new FollowingApplication(parts));
    const readers = each((parts) => new ReadingApplication(parts));
    const closing = each((parts) => new ClosingApplication(parts));
    const book = new TopicBook(cluster.verdict);
    const ofTopic = (): ApplicationParts => ({ cluster, books, id: (id += 1), stream: sharedTopic, isRunning });
    const keepers = [new TopicKeeper(ofTopic(), book), new TopicKeeper(ofTopic(), book)];
    this.#closing = [...closing, new ClosingTopicKeeper(ofTopic(), book)];
    const checkpoints = new CheckpointBook();
    const rivals = [1, 2].map(() => new CheckpointKeeper({ ...ofTopic(), stream: checkpointedStream }, checkpoints));
    this.#working = [...writers, ...others, ...readers, ...keepers, ...rivals];
    this.#applications = id;
  }

  /** Those that have work left. */
  get name(): string {
    return [...this.#left].map(({ progress }) => progress).join(', ');
  }

  /** Resolves when none has a call under way, tails have brought everything, and everything was read back. */
  async run(): Promise<void> {
    void this.#disturbConnections();
    const following = this.#following.map((application) => this.#runOne(application));
    await Promise.all(this.#working.map((application) => this.#runOne(application)));
    for (const application of this.#following) {
      while (!application.hasAll) await this.#cluster.world.sleep(100);
      application.end();
    }
    await Promise.all(following);
    for (const application of this.#closing) await this.#runOne(application);
  }

  /** What lies between applications and nodes: connections are dropped, and nodes out of reach that the others reach. */
  async #disturbConnections(): Promise<void> {
    const { world, network, sockets, nodes } = this.#cluster;
    const random = this.#cluster.random('connections of applications');
    while (this.#isRunning()) {
      await world.sleep(random.exponential(4000));
      if (!this.#cluster.faultsOn) return;
      const machine = firstMachine + random.integer(1, this.#applications);
      if (random.chance(0.7)) {
        if (sockets.breakOne(machine, random.nextUint32())) this.#cluster.count('connections of applications dropped');
        continue;
      }
      const hidden = random.shuffled(nodes).slice(0, random.integer(1, nodes.length - 1));
      const mend = network.cut(
        hidden.flatMap(({ id }) => [
          { from: machine, to: id },
          { from: id, to: machine },
        ]),
      );
      this.#cluster.count('applications cut off from some nodes');
      world.after(random.between(500, 20_000), mend);
    }
  }

  async #runOne(application: Application): Promise<void> {
    this.#left.add(application);
    await application.run();
    this.#left.delete(application);
  }
}
