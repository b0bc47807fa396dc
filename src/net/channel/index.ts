/** gRPC for clients, over Walnut's own HTTP/2: a connection to one server, and its calls. Independent of etcd. */
export { Channel, type ChannelOptions, CLOSED_TEXT } from "./channel.js";
export type { Security } from "./dial.js";
export { HandshakeError, type HandshakeFault, type OwnCertificate } from "./handshake-error.js";
export type { Environment } from "./proxy.js";
export { afterTurn, monotonicNow, realClock, startTimer, stopTimer } from "./real-time.js";
export type { Metadata } from "./request-heads.js";
export type { StreamCall, StreamRequest } from "./stream-call.js";
export type { Oversize, UnaryCall, UnaryRequest } from "./unary-call.js";
