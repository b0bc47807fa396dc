/** The port of the kubelets, for `kubectl exec` without input. The API server must pass WebSockets on as they are. */
import { once } from "node:events";
import { createServer } from "node:https";
import type { AddressInfo } from "node:net";
import { WebSocketServer } from "ws";
import { makeCertificate } from "../../../src/net/tls/certificates.js";
import { GATEWAY } from "./network.js";
import type { Sandbox } from "./sandbox.js";

/** The first byte of a message. */
const CHANNEL = { stdout: 1, stderr: 2, status: 3 } as const;
const DAY_MS = 86_400_000;

/** @returns the port */
export async function serveExec(sandboxOf: (pod: string) => Sandbox | undefined): Promise<number> {
  const validity = { notBefore: Date.now() - DAY_MS, notAfter: Date.now() + DAY_MS };
  const { certificatePem, keyPem } = makeCertificate({ hosts: [GATEWAY], uses: ["server"], ...validity });
  const server = createServer({ cert: certificatePem, key: keyPem });
  new WebSocketServer({ server }).on("connection", (socket, request) => {
    const { pathname, searchParams } = new URL(request.url!, `https://${GATEWAY}`);
    const pod = pathname.split("/")[3]!; // of /exec/NAMESPACE/POD/CONTAINER
    const send = (channel: number, bytes: Buffer): void => socket.send(Buffer.concat([Buffer.of(channel), bytes]));
    const end = (status: object): void => {
      send(CHANNEL.status, Buffer.from(JSON.stringify(status)));
      socket.close(1000);
    };
    const child = sandboxOf(pod)?.exec(searchParams.getAll("command"));
    if (child === undefined) return end({ status: "Failure", message: `the container of ${pod} does not run` });
    child.stdin.end();
    child.stdout.on("data", (bytes: Buffer) => send(CHANNEL.stdout, bytes));
    child.stderr.on("data", (bytes: Buffer) => send(CHANNEL.stderr, bytes));
    child.on("close", (code) => {
      const details = { causes: [{ reason: "ExitCode", message: String(code ?? 137) }] };
      end(code === 0 ? { status: "Success" } : { status: "Failure", reason: "NonZeroExitCode", details });
    });
  });
  await once(server.listen(0, GATEWAY), "listening");
  return (server.address() as AddressInfo).port;
}
