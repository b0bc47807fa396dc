/** The exports of the package `walnut`: a member that runs inside a Node program. */
export type { ClientLimits } from "./client-ports.js";
export type { PeerTimeouts } from "./peer-port.js";
export type { ClientTls, PeerTls, PortTlsOptions } from "./tls.js";
export type { WalnutOptions } from "./options.js";
export type { MemberService } from "./member-service.js";
export { Walnut } from "./walnut.js";
export { MemberError, RequestError, SERVED_VERSION, type MemberOptions } from "../member/index.js";
export type { EtcdVersion } from "../../base/versions/index.js";
export { VERSION } from "./version.js";
