/** Tokens are made and revoked, and a person signs in and is signed out. Every node must obey, and the audit must have the reads. */
import { isLogboomError, type AccessChange } from '../../../src/client/index.js';
import { until } from '../../integration/support/placement.js';
import type { Run, Workload } from '../run.js';
import { consoleUrl, nodeIds, survivor, type Site } from '../site.js';

interface Credential {
  readonly name: string;
  readonly token: string;
  readonly isValid: boolean;
  /** Whether the node may still act on the state before the last change. */
  readonly mayLag: (node: number) => boolean;
}

type SignInAnswer = Record<'url' | 'flow_token' | 'token' | 'renewal_token', string>;

const rights = { grants: [{ streams: ['orders'], rights: ['read'] }] };
const readRoute = `loki/api/v1/query_range?query=${encodeURIComponent('{topic="orders"}')}&since=5s&limit=1`;
const person = 'user=dev@example.com';
const tokenEveryMs = 8000;
/** This is the default of `security.cutOffMs`. */
const cutOffMs = 60_000;

const isAccepted = (call: Promise<unknown>): Promise<boolean> =>
  call.then(
    () => true,
    (error: Error) => (error.message.startsWith('401: ') ? false : Promise.reject(error)),
  );

export class Access implements Workload {
  readonly name = 'access';
  readonly #run: Run;
  readonly #site: Site;
  readonly #valid: Credential[] = [];
  readonly #revoked: Credential[] = [];
  /** How many queries of each name the survivor has answered. A node that is killed may lose its last events. */
  readonly #reads = new Map<string, number>();

  constructor(run: Run, site: Site) {
    this.#run = run;
    this.#site = site;
  }

  async work(): Promise<void> {
    await Promise.all([this.#rotateTokens(), this.#signInAndOut(), ...nodeIds.map((node) => this.#tryRevoked(node))]);
    for (const name of ['tokens revoked', 'renewals']) this.#run.requireLately(name);
  }

  async check(): Promise<string> {
    const run = this.#run;
    for (const credential of [...this.#valid, ...this.#revoked])
      for (const node of nodeIds) await run.persist('last reads', () => this.#verify(credential, node));
    await until('the audit of reads', async () => {
      const open = new Map(this.#reads);
      for await (const { text } of this.#site.owner.readTopic('logboom.audit.reads')) {
        const { action, token, topics } = JSON.parse(text) as { action: string; token: string; topics: string[] };
        if (action === 'read' && topics.includes('orders')) open.set(token, (open.get(token) ?? 0) - 1);
      }
      const missing = [...open].filter(([, count]) => count > 0);
      if (missing.length > 0) throw new Error(`it lacks ${JSON.stringify(missing)}`);
      return true;
    });
    const reads = [...this.#reads.values()].reduce((sum, count) => sum + count, 0);
    return `${this.#valid.length} valid and ${this.#revoked.length} revoked tokens tried on each node, ${reads} reads in the audit`;
  }

  async #rotateTokens(): Promise<void> {
    const [run, { access }] = [this.#run, this.#site.owner];
    const random = run.random();
    // With so many at a time, a token lives about as long as it takes to meet a kill.
    const validTokens = run.plan.killEveryMs / tokenEveryMs;
    for (let number = 0; await run.rest(tokenEveryMs);) {
      const made = await run.persist('tokens made', async () => {
        // An attempt without an answer may have taken its name.
        const name = `script-${number++}`;
        const { token, ...change } = await access.createToken(name, rights);
        return { name, token, isValid: true, mayLag: this.#lagOf(change) };
      });
      this.#valid.push(made);
      run.count('tokens made');
      for (const credential of [made, this.#valid[0]!])
        await run.persist('uses of tokens', () => this.#verify(credential, random.pick(nodeIds)));
      if (this.#valid.length >= validTokens) await this.#revoke(this.#valid.shift()!);
    }
  }

  async #revoke(credential: Credential): Promise<void> {
    let attempts = 0;
    const change = await this.#run.persist('tokens revoked', () =>
      this.#site.owner.access.revokeToken(credential.name).catch((error: unknown) => {
        if (attempts++ === 0 || !isLogboomError(error, 'ACCESS_NOT_FOUND')) throw error;
        return { unconfirmedNodes: [...nodeIds], untilUnixMs: Date.now() + cutOffMs };
      }),
    );
    this.#revoked.push({ ...credential, isValid: false, mayLag: this.#lagOf(change) });
    this.#run.count('tokens revoked');
  }

  /** The attempts go on while the node is down, so the first after its start has a token that was revoked meanwhile. */
  #tryRevoked(node: number): Promise<void> {
    const random = this.#run.random();
    return this.#run.repeat(`looks at revoked tokens on node ${node}`, 4000, async () => {
      if (this.#revoked.length === 0) return false;
      await this.#verify(this.#revoked.at(-1)!, node);
      await this.#verify(random.pick(this.#revoked), node);
      return true;
    });
  }

  async #signInAndOut(): Promise<void> {
    const [run, site] = [this.#run, this.#site];
    const random = run.random();
    const step = async (name: string, fields: object, node: number = random.pick(nodeIds)): Promise<SignInAnswer> => {
      const body = JSON.stringify({ console_url: consoleUrl, ...fields });
      return JSON.parse(await site.http(node, `v1/sign-in/${name}`, undefined, body)) as SignInAnswer;
    };
    await run.persist('roles', () => site.owner.access.setRole({ name: 'staff', groups: ['developers'], rights }));
    while (!run.isOver) {
      let session = await run.persist('sign-ins', async () => {
        const { url, flow_token } = await step('start', {});
        return step('finish', { flow_token, response: await site.provider.visit(url) });
      });
      run.count('sign-ins');
      // A kill in the middle of a renewal may lose the provider's refresh token, and so end the sign-in.
      const renew = (): Promise<SignInAnswer> => step('renew', { renewal_token: session.renewal_token }, survivor);
      const { token: first } = session;
      while (session.token === first && (await run.pause(4000)))
        session = { ...session, ...(await run.persist('renewals', renew)) };
      if (run.isOver) return;
      // A renewal does not say which nodes have yet to hear of its token.
      await until('a read with the renewed token', async () => {
        session = { ...session, ...(await renew()) };
        return (await this.#read(person, session.token, survivor)) || undefined;
      });
      run.count('renewals');
      const change = await run.persist('sign-outs', () => site.owner.access.signOutUser(person));
      this.#revoked.push({ name: person, token: session.token, isValid: false, mayLag: this.#lagOf(change) });
      if (await run.persist('sign-outs', () => isAccepted(renew()))) run.found('an ended sign-in is renewed', person);
    }
  }

  /** A node that starts later has no earlier state to act on. */
  #lagOf({ unconfirmedNodes, untilUnixMs }: AccessChange): Credential['mayLag'] {
    const { cluster } = this.#site;
    const lagging = unconfirmedNodes.map((node) => cluster.node(node).process);
    return (node) => Date.now() <= untilUnixMs && lagging.includes(cluster.node(node).process);
  }

  async #verify({ name, token, isValid, mayLag }: Credential, node: number): Promise<void> {
    // The leaders of the shards check the token too.
    const isExcused = isValid ? nodeIds.some(mayLag) : mayLag(node);
    if ((await this.#read(name, token, node)) === isValid || isExcused) return;
    this.#run.found(isValid ? 'a valid token is refused' : 'a revoked token is accepted', `${name} on node ${node}`);
  }

  async #read(name: string, token: string, node: number): Promise<boolean> {
    const hasRead = await isAccepted(this.#site.http(node, readRoute, token));
    if (hasRead && node === survivor) this.#reads.set(name, (this.#reads.get(name) ?? 0) + 1);
    return hasRead;
  }
}
