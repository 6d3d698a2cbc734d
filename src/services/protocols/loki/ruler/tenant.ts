/**
 * The namespaces as the tenant of a request sees them. A request without a tenant sees all namespaces, by their stored
 * names.
 */
import { tenantSuffix } from '../../../alerts/rules/tenants.js';
import type { Exchange } from '../../http/server/exchange.js';
import { tenantTopics } from '../search/request.js';

export class Tenant {
  readonly #suffix: string;

  /** @throws LogboomError STREAM_NAME_INVALID */
  constructor(exchange: Exchange) {
    this.#suffix = tenantSuffix(tenantTopics(exchange));
  }

  stored(namespace: string | undefined): string | undefined {
    return namespace && namespace + this.#suffix;
  }

  /** Returns the tenant's own items, with their namespaces as the tenant named them. */
  own<Item extends { readonly namespace: string }>(items: readonly Item[]): Item[] {
    return items
      .filter(({ namespace }) => namespace.endsWith(this.#suffix))
      .map((item) => ({ ...item, namespace: item.namespace.slice(0, item.namespace.length - this.#suffix.length) }));
  }
}
