const withCrlf = (text: string): string => text.replaceAll('\n', '\r\n');

/** The bytes that editors and shells make of a text. */
export const savedForms = {
  'UTF-8 with BOM and CRLF': (text: string): Buffer => Buffer.from(`\ufeff${withCrlf(text)}`),
  'UTF-16 by PowerShell': (text: string): Buffer => Buffer.from(`\ufeff${withCrlf(text)}`, 'utf16le'),
  'UTF-16BE with BOM': (text: string): Buffer => Buffer.from(`\ufeff${text}`, 'utf16le').swap16(),
  'UTF-16LE without BOM': (text: string): Buffer => Buffer.from(text, 'utf16le'),
  'UTF-8 with CR': (text: string): Buffer => Buffer.from(text.replaceAll('\n', '\r')),
};
