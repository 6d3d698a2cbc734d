import { expect, test, vi } from 'vitest';
import { loadNative, loadWasm } from '../../../src/lib/zstd/bindings.js';

vi.mock('@cloudpss/zstd/napi', () => ({ _NapiBindings: undefined }));
vi.mock('@cloudpss/zstd/wasm', () => ({ compress: vi.fn(), decompress: vi.fn(), _WasmModule: undefined }));

test('a version of the package without the private exports is refused', async () => {
  await expect(loadNative()).rejects.toThrow('@cloudpss/zstd is not supported');
  await expect(loadWasm()).rejects.toThrow('@cloudpss/zstd is not supported');
});
