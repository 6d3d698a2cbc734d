/** Writes the node's own log to its topic, as a sender like any other: with a token, through the sink. */
import { serverLogTopic } from '../lib/base/shards.js';
import { ConfiguredIdentity } from '../services/protocols/common/configured-identity.js';
import { ownLogFormat } from './log-topic-format.js';
import type { LineFields, TopicStore } from '../lib/own-logs/log-topic.js';
import type { ListenerParts } from '../services/protocols/common/listener.js';

const protocol = 'own-log';

export class NodeLogTopic implements TopicStore {
  readonly identity: ConfiguredIdentity;
  readonly #parts: ListenerParts;
  readonly #node: string;
  #partition: number | undefined;
  #isAuthorizing = false;

  constructor(parts: ListenerParts, node: string) {
    this.#parts = parts;
    this.#node = node;
    this.identity = new ConfiguredIdentity(parts, 'log');
  }

  async store(lines: readonly string[], signal: AbortSignal): Promise<void> {
    const { sink, api } = this.#parts;
    const context = { ...this.identity.context, signal };
    this.#isAuthorizing = true;
    try {
      // The log line about a refused token does not name the sender, so `#isAuthorizing` identifies it.
      sink.authorize(serverLogTopic, context);
    } finally {
      this.#isAuthorizing = false;
    }
    const body = Buffer.from(lines.join(''));
    const holder = this.identity;
    await sink.write(
      { protocol, topic: serverLogTopic, format: ownLogFormat, options: this.#node, body, holder },
      context,
    );
    this.#partition ??= await api.call('GetStream', { name: serverLogTopic }, context).then(
      ({ stream }) => stream?.partition,
      () => undefined,
    );
  }

  causes(line: LineFields): 'direct' | 'later' | undefined {
    const { stream, topic, level, partition } = line;
    if (this.#isAuthorizing || line['protocol'] === protocol || [stream, topic].includes(serverLogTopic))
      return 'direct';
    return level === 'info' && partition !== undefined && partition === this.#partition ? 'later' : undefined;
  }
}
