/** Generates the logs of a made-up web shop. Addresses are from the ranges for documentation. */
import { minuteMs } from '../../lib/base/units.js';

export const demoTopics = { web: 'demo_web', shop: 'demo_shop', db: 'demo_db' } as const;

export interface DemoLine {
  readonly topic: string;
  readonly timeMs: number;
  readonly labels: Readonly<Record<string, string>>;
  readonly value: string;
  readonly attributes?: Readonly<Record<string, string>>;
}

/** Returns a uniformly distributed number in [0, 1). */
type Random = () => number;

const products = ['teapot', 'desk-lamp', 'wool-socks', 'notebook', 'trail-shoes', 'umbrella', 'espresso-cups'];
const searches = ['lamp', 'gift ideas', 'socks', 'Regenschirm', 'théière', '急須', 'running shoes'];
const browsers = [
  'Mozilla/5.0 (X11; Linux x86_64; rv:140.0) Gecko/20100101 Firefox/140.0',
  'Mozilla/5.0 (Windows NT 10.0; Win64; x64) Chrome/138.0.0.0',
  'Mozilla/5.0 (iPhone; CPU iPhone OS 18_5 like Mac OS X) Safari/604.1',
  'ShopApp/4.2.1 (Android 15)',
];
const stackTrace = [
  'java.lang.IllegalStateException: stock would become negative',
  '\tat com.example.inventory.Stock.reserve(Stock.java:88)',
  '\tat com.example.inventory.ReservationService.reserve(ReservationService.java:41)',
  '\tat com.example.inventory.ReservationController.post(ReservationController.java:27)',
  '\tat java.base/java.lang.Thread.run(Thread.java:1583)',
].join('\n');

/** The payment provider is down for 3 minutes of every 25, so that there is something to find. */
const isOutage = (timeMs: number): boolean => timeMs % (25 * minuteMs) < 3 * minuteMs;

/**
 * Returns the lines of the second that begins at `startMs`, in the order of their times. @param rate requests per
 * second, on average
 */
export function linesOfSecond(startMs: number, rate: number, random: Random): DemoLine[] {
  const wave = (periodMinutes: number): number => Math.sin((2 * Math.PI * startMs) / (periodMinutes * minuteMs));
  const load = rate * (1 + 0.3 * wave(47) + 0.12 * wave(7)) * (0.6 + 0.8 * random());
  const lines: DemoLine[] = [];
  for (let count = Math.floor(load + random()); count > 0; count -= 1)
    new Request(startMs + Math.floor(random() * 980), random, lines).run();
  return lines.sort((one, other) => one.timeMs - other.timeMs);
}

/** One request on its way through the services, whose lines share its trace id. */
class Request {
  readonly #random: Random;
  readonly #lines: DemoLine[];
  readonly #trace: string;
  #timeMs: number;

  constructor(timeMs: number, random: Random, lines: DemoLine[]) {
    this.#timeMs = timeMs;
    this.#random = random;
    this.#lines = lines;
    this.#trace = [0, 1].map(() => this.#between(0x1000_0000, 0xffff_ffff).toString(16)).join('');
  }

  run(): void {
    const kind = this.#random();
    const product = this.#pick(products);
    if (kind < 0.02) this.#access('GET', this.#pick(['/favicon.png', '/products/old-stock']), 404, 1);
    else if (kind < 0.25) this.#access('GET', this.#pick(['/', '/static/app.js', '/cart']), 200, this.#latencyMs(4));
    else if (kind < 0.55) this.#showProduct(product);
    else if (kind < 0.7) this.#search();
    else this.#checkOut(product);
  }

  #showProduct(product: string): void {
    const isCached = this.#random() < 0.8;
    const ms = this.#latencyMs(isCached ? 5 : 40);
    if (!isCached) {
      this.#logfmt('catalog', 'debug', 'cache miss', `key=product:${product}`);
      this.#database(
        `LOG:  duration: ${ms}.${this.#between(100, 999)} ms  statement: SELECT * FROM products WHERE slug = $1`,
      );
    }
    this.#logfmt('catalog', 'info', 'product shown', `product=${product} duration_ms=${ms}`);
    this.#access('GET', `/products/${product}`, 200, ms);
  }

  #search(): void {
    const words = this.#pick(searches);
    const ms = this.#latencyMs(90);
    const fields = `query="${words}" results=${this.#between(0, 60)} duration_ms=${ms}`;
    this.#logfmt('catalog', ms > 250 ? 'warn' : 'info', ms > 250 ? 'slow search' : 'search done', fields);
    this.#access('GET', `/search?q=${encodeURIComponent(words)}`, 200, ms);
  }

  #checkOut(product: string): void {
    const order = `A${this.#between(100_000, 999_999)}`;
    const total = this.#between(499, 24_999) / 100;
    const [status, ms] = this.#reserve(product, order) ? this.#pay(order, total) : [409, this.#latencyMs(20)];
    const level = status === 201 ? 'info' : status === 502 ? 'error' : 'warn';
    const msg = status === 201 ? 'order placed' : 'order failed';
    const fields = { level, msg, order, total, status, duration_ms: ms, trace_id: this.#trace };
    this.#write(demoTopics.shop, 'checkout', 3, JSON.stringify(fields));
    this.#access('POST', '/api/checkout', status, ms);
  }

  #reserve(product: string, order: string): boolean {
    const isInStock = this.#random() > 0.02;
    const [level, text] = isInStock
      ? ['INFO ', `Reserved ${this.#between(1, 3)} x ${product} for order ${order}`]
      : ['ERROR', `Cannot reserve ${product} for order ${order}\n${stackTrace}`];
    if (!isInStock)
      this.#database('ERROR:  new row for relation "stock" violates check constraint "stock_count_check"');
    const line = `${level} [http-exec-${this.#between(1, 8)}] c.e.i.ReservationService [${this.#trace}] ${text}`;
    this.#write(demoTopics.shop, 'inventory', 1, line);
    return isInStock;
  }

  #pay(order: string, total: number): [status: number, durationMs: number] {
    const fields = `order=${order} amount=${total} method=${this.#pick(['card', 'card', 'wallet', 'transfer'])}`;
    if (this.#random() < (isOutage(this.#timeMs) ? 0.85 : 0.01)) {
      this.#logfmt('payments', 'warn', 'provider is slow, trying again', `${fields} attempt=1`);
      this.#logfmt('payments', 'error', 'charge failed', `${fields} error="upstream timeout after 3000 ms"`);
      return [502, 3000 + this.#latencyMs(30)];
    }
    const ms = this.#latencyMs(180);
    if (this.#random() < 0.05) {
      this.#logfmt('payments', 'warn', 'charge declined', `${fields} reason=insufficient_funds`);
      return [402, ms];
    }
    this.#logfmt('payments', 'info', 'charge accepted', `${fields} duration_ms=${ms}`);
    return [201, ms];
  }

  /** Writes an access log line, with the attributes that an agent's parser would extract. */
  #access(method: string, path: string, status: number, ms: number): void {
    const client = `${this.#pick(['192.0.2', '198.51.100', '203.0.113'])}.${this.#between(1, 254)}`;
    const [, day, month, year, clock] = new Date(this.#timeMs).toUTCString().split(' ');
    const request = `"${method} ${path} HTTP/2.0" ${status} ${this.#between(180, 48_000)}`;
    const line = `${client} - - [${day}/${month}/${year}:${clock} +0000] ${request} "-" "${this.#pick(browsers)}"`;
    const level = status >= 500 ? 'error' : status >= 400 ? 'warn' : 'info';
    const attributes = { level, method, path, status: `${status}`, duration_ms: `${ms}`, trace_id: this.#trace };
    this.#write(demoTopics.web, 'nginx', 2, line, attributes);
  }

  #logfmt(service: string, level: string, message: string, fields: string): void {
    this.#write(demoTopics.shop, service, 2, `level=${level} msg="${message}" ${fields} trace_id=${this.#trace}`);
  }

  #database(text: string): void {
    const level = text.startsWith('ERROR') ? 'error' : 'info';
    this.#write(demoTopics.db, 'postgres', 1, `[${this.#between(4100, 4140)}] shop@shop ${text}`, { level });
  }

  #write(topic: string, service: string, hostCount: number, value: string, attributes = {}): void {
    const labels = { service, host: `${service}-${this.#between(1, hostCount)}` };
    this.#lines.push({ topic, timeMs: this.#timeMs, labels, value, attributes });
    this.#timeMs += this.#between(1, 3);
  }

  /** Most latencies are near the median, and a few take several times as long. */
  #latencyMs(medianMs: number): number {
    return Math.ceil(medianMs * Math.exp(1.4 * (this.#random() + this.#random() + this.#random() - 1.5)));
  }

  #between(least: number, most: number): number {
    return least + Math.floor(this.#random() * (most - least + 1));
  }

  #pick(choices: readonly string[]): string {
    return choices[this.#between(0, choices.length - 1)] as string;
  }
}
