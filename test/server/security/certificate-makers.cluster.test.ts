/**
 * Members with certificates from common tools: two members of Walnut and one of etcd connect to
 * each other, so that both check every certificate, as that of a server and of a client.
 */
import assert from "node:assert/strict";
import test from "node:test";
import { etcd, skipReason, walnut } from "../../support/binaries.ts";
import { CERTIFICATE_MAKERS, makeCertificates } from "../../support/certificate-makers.ts";
import { type MemberConfig, type Server, TestServers } from "../../support/servers.ts";
import { skipWithout } from "../../support/tools.ts";

const skip =
  skipReason() ||
  skipWithout("cfssl", "golang-cfssl") ||
  skipWithout("/usr/share/easy-rsa/easyrsa", "easy-rsa");

const secureUrl = ({ peerPort }: MemberConfig): string => `https://127.0.0.1:${peerPort}`;

/**
 * The streams that a member has opened to the others: each member opens the streams from which it
 * reads.
 */
function openedStreams({ log }: Server): Set<string> {
  const opened = log
    .filter((line) => line.includes("established TCP streaming connection with remote peer"))
    .map((line) => JSON.parse(line) as Record<string, string>)
    .filter((line) => line["stream-reader-type"] !== undefined);
  return new Set(
    opened.map((line) => `${line["stream-reader-type"]} from ${line["remote-peer-id"]}`),
  );
}

const CONNECTED_WITHIN_MS = 30_000;

/**
 * Waits for two streams from each of the others; a member that another one rejects never has all
 * four.
 */
async function streamsFromBothOthers(server: Server): Promise<void> {
  const deadline = Date.now() + CONNECTED_WITHIN_MS;
  while (openedStreams(server).size < 4) {
    assert.ok(
      Date.now() < deadline,
      `${server.binary.name} has ${[...openedStreams(server)].join(", ")}`,
    );
    await new Promise((resolve) => setTimeout(resolve, 20));
  }
}

for (const name of Object.keys(CERTIFICATE_MAKERS)) {
  test(
    `members of Walnut and of etcd with certificates from ${name} all connect to each other`,
    { skip },
    async (t) => {
      const testServers = TestServers.for(t);
      const { authority, member, client } = makeCertificates(name, testServers.folder);
      const memberConfigs = [
        await testServers.memberConfig("m1"),
        await testServers.memberConfig("m2"),
        await testServers.memberConfig("m3"),
      ];
      const flags = (memberConfig: MemberConfig): string[] => [
        `--listen-peer-urls=${secureUrl(memberConfig)}`,
        `--initial-advertise-peer-urls=${secureUrl(memberConfig)}`,
        `--initial-cluster=${memberConfigs.map((each) => `${each.name}=${secureUrl(each)}`).join(",")}`,
        `--peer-cert-file=${member.certificate.path}`,
        `--peer-key-file=${member.key.path}`,
        ...(client === undefined
          ? []
          : [
              `--peer-client-cert-file=${client.certificate.path}`,
              `--peer-client-key-file=${client.key.path}`,
            ]),
        `--peer-trusted-ca-file=${authority.path}`,
        "--peer-client-cert-auth",
      ];
      const binaries = [walnut(), walnut(), etcd("newest")];
      const servers = await Promise.all(
        memberConfigs.map((memberConfig, at) =>
          testServers.start(binaries[at]!, memberConfig, { flags: flags(memberConfig) }),
        ),
      );
      for (const server of servers) await streamsFromBothOthers(server);
      for (const server of servers) assert.ok((await server.client.put("key", "value")) > 0);
    },
  );
}
