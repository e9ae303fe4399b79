// Copies the options of `tls.connect`, which both ioredis and node-redis accept.

import { isDeepStrictEqual } from "node:util";

import { invalid } from "../errors.js";
import { TLS_OPTIONS, tlsSettings } from "../servers.js";
import { type Fields, fields, unsupported, whichAreSet } from "./fields.js";

/**
 * The options that are safe to ignore, since they do not affect trust. Any other option that tenure
 * lacks is refused, even a new one.
 */
const IGNORED = [
  // Where to connect, which is copied elsewhere.
  ...["host", "path", "port", "tls"],
  // How to open and keep a socket.
  ...["allowHalfOpen", "autoSelectFamily", "autoSelectFamilyAttemptTimeout", "connectTimeout"],
  ...["family", "hints", "keepAlive", "keepAliveInitialDelay", "localAddress", "localPort"],
  ...["lookup", "noDelay", "reconnectStrategy", "signal", "socketTimeout", "timeout"],
  // Only a server uses these.
  ...["ALPNCallback", "SNICallback", "dhparam", "honorCipherOrder", "requestCert"],
  ...["sessionIdContext", "sessionTimeout", "ticketKeys"],
  // tenure neither resumes Node's sessions nor uses finite-field Diffie-Hellman.
  ...["enableTrace", "minDHSize", "session"],
];

/** The limits on the TLS version that tenure satisfies anyway, since it speaks TLS 1.2 and 1.3. */
const MET: Record<string, unknown[] | undefined> = {
  minVersion: ["TLSv1", "TLSv1.1", "TLSv1.2"],
  maxVersion: ["TLSv1.3"],
};

export const OWN_TLS = `give fromRedis a \`tls\` of its own, with any of ${TLS_OPTIONS.join(", ")}`;

/** Copies the supported TLS options. Returns an error for any other that cannot be ignored. */
export function tlsIn(name: string, given: unknown): Fields | Error {
  const copied: Fields = {};
  for (const [option, value] of Object.entries(whichAreSet(fields(given)))) {
    if (TLS_OPTIONS.includes(option)) {
      copied[option] = value;
    } else if (!IGNORED.includes(option) && !MET[option]?.includes(value)) {
      return unsupported(`${name}.${option}`, OWN_TLS);
    }
  }
  return copied;
}

/**
 * Returns the TLS options that all servers with TLS share, or an error if they differ. A client has
 * only one set of them.
 */
export function commonTls(name: string, all: unknown[]): Fields | Error | undefined {
  const given = all.filter((tls) => tls !== undefined) as (Fields | Error)[];
  const refusal = given.find((tls) => tls instanceof Error);
  if (refusal) {
    return refusal;
  }
  // Normalize before comparing: the same certificate may be a string for one server, and a Buffer
  // for another.
  const [first, ...others] = given.map(tlsSettings);
  if (others.some((other) => !isDeepStrictEqual(other, first))) {
    return invalid(name, `tenure needs the same TLS settings for all servers; ${OWN_TLS}`);
  }
  return given[0];
}
