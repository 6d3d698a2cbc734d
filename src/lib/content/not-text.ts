/** Recognises input that is not text by its first bytes. In doubt it is text, because a refusal costs all of its lines. */

/** `describeNotText` inspects at most this many bytes. */
export const notTextHeadBytes = 1024;

/** Each pattern is matched against the head in hexadecimal. None can be the beginning of a line of a log. */
const kinds: ReadonlyArray<readonly [pattern: RegExp, name: string, advice?: string]> = [
  [/^504b(0304|0506|0708)/, 'a zip archive', 'unpack it with unzip, or save a spreadsheet as CSV'],
  [/^.{514}7573746172(00|202000)/, 'a tar archive', 'unpack it with tar -xf'],
  [/^1f8b08/, 'compressed with gzip', 'unpack it with gzip -d'],
  [/^(28b52ffd|502a4d18)/, 'compressed with zstd', 'unpack it with zstd -d'],
  [/^fd377a585a00/, 'compressed with xz', 'unpack it with xz -d'],
  [/^5d0000..0[0-4]ffffffff/, 'compressed with lzma', 'unpack it with xz -d'],
  [/^425a683[1-9](314159265359|177245385090)/, 'compressed with bzip2', 'unpack it with bzip2 -d'],
  [/^(04224d18|02214c18)/, 'compressed with lz4', 'unpack it with lz4 -d'],
  [/^1f9d[89]/, 'compressed with compress', 'unpack it with gzip -d'],
  [/^ff060000734e61507059/, 'compressed with Snappy', 'unpack it first'],
  [/^377abcaf271c/, 'a 7z archive', 'unpack it with 7z x'],
  [/^526172211a07/, 'a RAR archive', 'unpack it with unrar x'],
  [/^456c6646696c6500/, 'a Windows event log (evtx)', 'export it with wevtutil qe FILE /lf'],
  [/^4c504b5348485248..00/, 'a systemd journal', 'read it with journalctl --file, or with a journal source'],
  [/^0[1-8]000000.{6}00.{62}00.{70}00/, 'a file of login records (wtmp, btmp or utmp)', 'print it with utmpdump'],
  [/^.{8}(7074732f|747479).{8}0{48}/, 'a lastlog file', 'print it with lastlog'],
  [/^(d4c3b2a1|a1b2c3d4|4d3cb2a1|0a0d0d0a.{8}4d3c2b1a)/, 'a packet capture (pcap)', 'print it with tcpdump -r'],
  [/^53514c69746520666f726d6174203300/, 'an SQLite database', 'export its rows with sqlite3 -json'],
  [/^fe62696e/, 'a MySQL binary log', 'print it with mysqlbinlog'],
  [/^5041523115/, 'a Parquet file', 'export its rows as JSON or CSV'],
  [/^4f626a01/, 'an Avro file', 'export its rows as JSON'],
  [/^d0cf11e0a1b11ae1/, 'a Microsoft Office document', 'save it as CSV or text'],
  [/^255044462d3[12]2e3.0[ad]/, 'a PDF document', 'extract its text with pdftotext'],
  [/^7f454c46/, 'a program or core dump (ELF)'],
  [/^89504e470d0a1a0a/, 'a PNG image'],
  [/^ffd8ff[de]/, 'a JPEG image'],
];

/** Text may contain holes, white space, the codes of terminals, and separators such as that of FIX. */
const controlsOfText = new Set([0, 1, 7, 8, 9, 10, 11, 12, 13, 14, 15, 27, 28, 29, 30, 31]);
/** About 6% of random bytes are control characters that are not in `controlsOfText`. */
const binary = { controlShareMin: 0.03, distinctControlsMin: 6 };

/**
 * Describes a binary input, phrased to follow its name: `is a tar archive, not text; unpack it with tar -xf`. Returns
 * undefined for text, even with NULs or bytes of any encoding in it.
 *
 * @param head the first bytes, after decompression
 * @param encoding the declared one, from `encodingNamed`
 */
export function describeNotText(head: Uint8Array, encoding?: string): string | undefined {
  const bytes = Buffer.from(head.buffer, head.byteOffset, Math.min(head.length, notTextHeadBytes));
  const hex = bytes.toString('hex');
  const kind = kinds.find(([pattern]) => pattern.test(hex));
  // In UTF-16 any byte may be half of a letter.
  const isWide = encoding?.startsWith('utf-16') === true || /^(fffe|feff|((?!00)..00){4}|(00(?!00)..){4})/.test(hex);
  if (kind === undefined && (isWide || !seemsBinary(bytes))) return undefined;
  return `is ${kind?.[1] ?? 'binary data'}, not text; ${kind?.[2] ?? 'leave it out, or convert it to text'}`;
}

function seemsBinary(bytes: Buffer): boolean {
  const controls: number[] = [];
  for (const byte of bytes) if (byte < 0x20 && !controlsOfText.has(byte)) controls.push(byte);
  if (controls.length < binary.controlShareMin * bytes.length) return false;
  if (new Set(controls).size < binary.distinctControlsMin) return false;
  // A log may quote binary data. It then still begins with text, or has a line of it.
  return !/^[^\p{Cc}\ufffd]{16}|(^|\n)([^\p{Cc}\ufffd]|\t){10,}\r?\n/u.test(bytes.toString());
}
