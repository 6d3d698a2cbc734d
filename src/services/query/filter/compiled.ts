// `npm run generate` compiles this from kernels/. Digest of the sources: f2d684727d7b02d923da8bed300a57af

export interface KernelFunctions {
  readonly probe: (at: number, end: number, fold: number, a: number, b: number, c: number, toB: number, toC: number) => number;
}

export const compiled = {
  withSimd: 'AGFzbQEAAAABDQFgCH9/f39/f39/AX8DAgEABQMBAAAHEgIFcHJvYmUAAAZtZW1vcnkCAApxAW8BBHsgAv0PIQggA/0PIQkgBP0PIQogBf0PIQsDQCAA/QAEACAI/VAgCf0jIAAgBmr9AAQAIAj9UCAK/SP9TiAAIAdq/QAEACAI/VAgC/0j/U79ZCICBEAgACACaGoPCyABIABBEGoiAEoNAAsgAAsAHQRuYW1lARYBABNrZXJuZWxzL3Byb2JlL3Byb2Jl',
  withoutSimd: 'AGFzbQEAAAABDQFgCH9/f39/f39/AX8DAgEABQMBAAAHEgIFcHJvYmUAAAZtZW1vcnkCAAppAWcBAX8DQCAAIAFIBEAgA0H/AXEgAkH/AXEiCCAALQAAckYEfyAEQf8BcSAAIAZqLQAAIAhyRgVBAAsEfyAFQf8BcSAAIAdqLQAAIAJB/wFxckYFQQALRQRAIABBAWohAAwCCwsLIAALAB0EbmFtZQEWAQATa2VybmVscy9wcm9iZS9wcm9iZQ==',
};
