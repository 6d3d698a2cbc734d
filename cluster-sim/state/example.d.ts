/** The example is plain JavaScript, so that it runs without a build. */
declare module '*/examples/key-value/store.mjs' {
  export interface Store {
    get(key: string): Promise<string | undefined>;
    set(key: string, value: string): Promise<void>;
    delete(key: string): Promise<boolean>;
    compareAndSet(key: string, expected: string | undefined, value: string): Promise<boolean>;
  }
  export function openStore(client: object, stream: string, options: object): Promise<Store>;
}
