/**
 * Decodes a file that a person saved, with LF for line ends. Notepad adds a byte order mark and CRLF, and Windows
 * PowerShell writes UTF-16. Do not use this for records, which are stored as they are.
 */
export function decodeTextFile(bytes: Uint8Array): string {
  return new TextDecoder(encodingOf(bytes)).decode(bytes).replaceAll(/\r\n?/g, '\n');
}

/**
 * Without a byte order mark the first character reveals the encoding, because it is ASCII in every format that is read
 * this way.
 */
function encodingOf([first, second]: Uint8Array): string {
  if ((first === 0xff && second === 0xfe) || (first !== 0 && second === 0)) return 'utf-16le';
  if ((first === 0xfe && second === 0xff) || (first === 0 && second !== 0)) return 'utf-16be';
  return 'utf-8';
}
