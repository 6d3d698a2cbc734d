/** What the questions on the fleet share. The selectors fit Loghub's samples and the made-up logs alike. */
import { sumOf, type Line, type Oracle } from './question.js';

export interface ShopFields {
  readonly level: string;
  readonly route: string;
  readonly status: number;
  readonly duration_ms: number;
  readonly bytes: number;
  readonly user: string;
  readonly trace_id: string;
}

export const all = '{container="main"}';
export const shop = '{namespace="shop"}';
export const infra = '{namespace="infra"}';
export const store = '{app=~"hdfs|blocks"}';
export const ssh = '{app=~"openssh|sshd"}';

export const isStore = ({ app }: Line['labels']): boolean => app === 'hdfs' || app === 'blocks';
export const isSsh = ({ app }: Line['labels']): boolean => app === 'openssh' || app === 'sshd';

export const jsonLines: () => Oracle<ShopFields> = sumOf(({ json }) => json !== undefined);
export const textLines = (pattern: RegExp): (() => Oracle<ShopFields>) =>
  sumOf(({ text, json }) => json === undefined && pattern.test(text));
