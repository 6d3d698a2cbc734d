/**
 * Agents that send numbered lines to the group's topic, through the agent's own code for finding and changing its shard. Two machines
 * share each identity, and their runs are killed at any call.
 */
import { BatchBuffer } from '../../src/client/append/batch-buffer.js';
import { ProducerTakenError, serverOf, type ShardWriter } from '../../src/collect/agent/delivery/server.js';
import { isLogboomError } from '../../src/lib/base/errors.js';
import { methods } from '../../src/lib/proto/methods.js';
import { processOn, type ClientProcess } from '../clients/client-machine.js';
import { GroupActor, type ActorParts } from './group-actor.js';
import { topicName } from './group-books.js';

/** What the runs of one identity were told. */
interface AgentBook {
  readonly identity: string;
  /** The number of lines that are known to be stored. */
  stored: number;
}

type RunWriter = Pick<ShardWriter, 'saved' | 'send' | 'shouldMove' | 'close'>;

const runMs = 6000;

export class AgentFleet {
  readonly #books: readonly AgentBook[];
  readonly #machines: readonly AgentMachine[];
  readonly #reader: LineReader;

  constructor(parts: () => ActorParts) {
    this.#reader = new LineReader(parts());
    this.#books = this.#reader.drawIdentities().map((identity) => ({ identity, stored: 0 }));
    this.#machines = [...this.#books, ...this.#books].map((book) => new AgentMachine(parts(), book));
  }

  async run(): Promise<void> {
    await Promise.all(this.#machines.map((machine) => machine.run()));
  }

  check(): Promise<void> {
    return this.#reader.check(this.#books);
  }
}

class AgentMachine extends GroupActor {
  readonly #book: AgentBook;
  #batches = 0;

  constructor(parts: ActorParts, book: AgentBook) {
    super(parts, 'agent');
    this.#book = book;
  }

  async run(): Promise<void> {
    while (this.isRunning()) {
      await this.#runOnce();
      await this.sleep(this.random.exponential(runMs / 2));
    }
  }

  protected override isExpected(error: unknown): boolean {
    const reasons = ['PRODUCER_FENCED', 'CHECKPOINT_MISMATCH'] as const;
    const isOfRival = error instanceof ProducerTakenError || reasons.some((one) => isLogboomError(error, one));
    return isOfRival || super.isExpected(error);
  }

  async #runOnce(): Promise<void> {
    const { cluster, random } = this;
    const killed = new AbortController();
    const { signal } = killed;
    // A move begins with the only unary appends of a run, and has about ten calls.
    let callsLeft = random.chance(0.6) ? random.integer(0, 10) : Infinity;
    let isMoving = false;
    const watch = (path: string): undefined => {
      isMoving ||= path === methods.Append.path;
      if (!isMoving || callsLeft-- > 0 || signal.aborted) return;
      cluster.count('agents killed while they moved');
      cluster.world.after(random.between(0, 5), () => killed.abort());
      callsLeft = Infinity;
    };
    const onMove = (_stream: string, error?: unknown): void => {
      isMoving = false;
      if (error === undefined) cluster.count('agents that moved to another shard');
    };
    const process = processOn(cluster, this.id, random, { name: this.name, watch });
    const server = serverOf(process.client);
    const isReleased = random.chance(0.2);
    const open = (): Promise<RunWriter | undefined> =>
      isReleased
        ? this.#openAsReleased(process, signal)
        : server.open(topicName, this.#book.identity, { mayCreate: false, signal, onInterruption: () => {}, onMove });
    void this.sleep(random.exponential(runMs)).then(() => killed.abort());
    await this.attempt(async () => {
      try {
        while (await this.#deliver(open, signal));
      } catch (error) {
        if (!signal.aborted) throw error;
      }
    });
    killed.abort();
    await process.client.close();
  }

  /** Does what an agent of 0.4.0 does, which knows nothing of moves. */
  async #openAsReleased(process: ClientProcess, signal: AbortSignal): Promise<RunWriter | undefined> {
    const { client } = process;
    const producerId = this.#book.identity;
    const { stream, shardCount } = await client.shardOf(topicName, { producerId }, { signal });
    // The manual names this limit: such an agent does not find a checkpoint if the topic grows during a move or its first start.
    if ((await client.producer(stream, producerId, { signal })).epoch === 0 || this.#book.stored === 0)
      return undefined;
    const writer = await client.checkpoints.writer(stream, producerId, { signal });
    const connection = this.connect(process);
    try {
      // The client of that release would have read the checkpoint in this way.
      await connection.unary(methods.ReadCheckpoint, { stream, producerId }, { stream, signal, idempotent: true });
    } finally {
      connection.close();
    }
    const { entries, version } = writer.saved;
    if (version === 0 && shardCount > 1) return undefined;
    if (entries.has('@logboom/stay')) this.cluster.count('agents of 0.4.0 that resumed after a move');
    return { saved: entries, send: (...batch) => writer.send(...batch), close: () => writer.close() };
  }

  /** Returns whether the agent is to open its lane again, in order to move. */
  async #deliver(open: () => Promise<RunWriter | undefined>, signal: AbortSignal): Promise<boolean> {
    const book = this.#book;
    const floor = book.stored;
    const writer = await open();
    if (writer === undefined) return false;
    let line = Number(writer.saved?.get('lines') ?? 0);
    const own = [...(writer.saved?.keys() ?? [])].filter((key) => key.startsWith('at '));
    this.cluster.verdict.require(
      line >= floor && own.join() === (line === 0 ? '' : `at ${line}`),
      'lines-are-stored-once',
      () => `${book.identity} resumes at line ${line} with the entries "${own.join()}", and ${floor} lines were stored`,
    );
    try {
      while (!signal.aborted) {
        const sent = this.#send(writer, line++);
        // The lane drops its session for a move, with batches on their way.
        sent.catch(() => {});
        if (this.random.chance(0.3) && (await writer.shouldMove?.()) === true) return true;
        await sent;
        await this.cluster.world.sleep(this.random.exponential(400));
      }
      return false;
    } finally {
      writer.close();
    }
  }

  async #send(writer: RunWriter, line: number): Promise<void> {
    const book = this.#book;
    const value = `${book.identity} ${line} from ${this.id}, batch ${(this.#batches += 1)}`;
    this.books.issued([value]);
    const records = new BatchBuffer(0, 256, false);
    records.measure(value);
    records.add(value);
    const set = Object.entries({ lines: `${line + 1}`, [`at ${line + 1}`]: '' });
    await writer.send(records, { set, remove: [`at ${line}`] });
    book.stored = Math.max(book.stored, line + 1);
    this.cluster.count('lines stored by agents');
  }
}

class LineReader extends GroupActor {
  constructor(parts: ActorParts) {
    super(parts, 'reader of lines');
  }

  /** An identity decides the shards through which its agent moves. */
  drawIdentities(): string[] {
    return ['a', 'b'].map((letter) => `host-${letter}${this.random.integer(0, 999)}`);
  }

  async check(books: readonly AgentBook[]): Promise<void> {
    const { client } = this.startProcess();
    let texts: string[] = [];
    const read = async (): Promise<void> => {
      texts = [];
      for await (const { text } of client.readTopic(topicName)) texts.push(text);
    };
    while (!(await this.attempt(read)));
    for (const { identity, stored } of books) {
      const own = texts.filter((text) => text.startsWith(`${identity} `));
      const lines = own.map((text) => Number(text.split(' ')[1])).sort((left, right) => left - right);
      this.cluster.verdict.require(
        lines.length >= stored && lines.every((line, index) => line === index),
        'lines-are-stored-once',
        () => `${topicName} has the lines ${lines.join()} of ${identity}, and ${stored} were acknowledged`,
      );
    }
    await client.close();
  }
}
