/** Supplies a token from a file, for listeners whose protocol cannot carry one, and for the node's own log. */
import { WatchedFiles } from '../../../server/auth/watched-files.js';
import { isLogboomError, LogboomError } from '../../../lib/base/errors.js';
import { PeriodicTask } from '../../../lib/async/periodic-task.js';
import { serverLogTopic } from '../../../lib/base/shards.js';
import { decodeTextFile } from '../../../lib/base/text-file.js';
import type { RequestContext } from '../../../server/api/for-protocols.js';
import type { TokenlessListener } from '../../../server/config/index.js';
import type { ListenerParts } from './listener.js';

const checkEveryMs = 1000;

export class ConfiguredIdentity {
  /** The context that carries the current token. */
  context: RequestContext = {};
  readonly topic: string;
  readonly #parts: ListenerParts;
  readonly #name: TokenlessListener | 'log';
  #rounds: PeriodicTask | undefined;

  constructor(parts: ListenerParts, name: TokenlessListener | 'log') {
    this.#parts = parts;
    this.#name = name;
    this.topic = name === 'log' ? serverLogTopic : parts.configuration[name].topic || parts.configuration.ingest.topic;
  }

  /** Reads the file, and again when it changes. @throws LogboomError CONFIGURATION_INVALID */
  async run(): Promise<void> {
    const { environment, configuration, sink } = this.#parts;
    const setting = `${this.#name}.tokenFile`;
    const path = configuration[this.#name].tokenFile;
    if (path === '') return;
    const parse = ([bytes]: readonly Buffer[]): RequestContext => {
      const token = decodeTextFile(bytes ?? Buffer.alloc(0)).trim();
      if (/^[!-~]+$/.test(token)) return { authorization: `Bearer ${token}` };
      throw new LogboomError('CONFIGURATION_INVALID', `${setting}: ${path} must hold one token and nothing else`, {
        facts: { setting, file: path },
      });
    };
    const file = new WatchedFiles(environment, { what: this.#name, files: [{ setting, path }], parse });
    this.context = await file.load();
    try {
      // The log reports its own failures.
      if (this.#name !== 'log') sink.authorize(this.topic, this.context);
    } catch (error) {
      // This is not fatal, because an expired token must not keep a restarted node out of its cluster.
      const fields = { setting, topic: this.topic, cause: (error as Error).message };
      if (!isLogboomError(error, 'ACCESS_UNAVAILABLE'))
        environment.logger.error('the token of a listener may not append: its senders have to wait', fields);
    }
    this.#rounds = new PeriodicTask(environment.clock, checkEveryMs, async () => {
      this.context = (await file.reload()) ?? this.context;
    });
    this.#rounds.run('later');
  }

  async stop(): Promise<void> {
    await this.#rounds?.stop();
  }
}
