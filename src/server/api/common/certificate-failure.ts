/**
 * Whether a connection failed over a certificate. grpc-js drops the code of a TLS error and passes on only its text. The word
 * must stand alone, because the text may also hold a host name.
 */
export const isCertificateFailure = (text: string): boolean => /(?:^| )certificate(?:[ :;']|$)/i.test(text);
