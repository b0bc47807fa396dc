/**
 * The start and `walnut doctor` name a port that is open to the network. The network is a namespace
 * that leads nowhere.
 */
import assert from "node:assert/strict";
import test from "node:test";
import { shellWord } from "../../../src/base/display/shell-word.ts";
import { reference, skipReason, walnut } from "../../support/binaries.ts";
import { skipNamespaces } from "../../support/netns.ts";
import { SecureSite } from "../../support/secure-site.ts";

const urls = (host: string): string =>
  `--{listen,advertise}-client-urls=http://${host}:2379 --{listen,initial-advertise}-peer-urls=http://${host}:2380`;
const PLAIN = "--endpoints 10.0.0.1:2379";

for (const { title, server, doctor, open, isEtcd = false } of [
  { title: "http", server: urls("10.0.0.1"), doctor: PLAIN, open: ["client", "peer"] },
  {
    title: "etcd with http",
    server: urls("10.0.0.1"),
    doctor: PLAIN,
    open: ["client", "peer"],
    isEtcd: true,
  },
  {
    title: "http on loopback",
    server: urls("127.0.0.1"),
    doctor: "--endpoints 127.0.0.1:2379",
    open: [],
  },
  {
    title: "http with a password",
    server: `${urls("10.0.0.1")} --initial-root-password-file prod/root-password`,
    doctor: PLAIN + ' --user "root:$(cat prod/root-password)"',
    open: ["peer"],
  },
  {
    title: "TLS that checks nobody",
    server: `${urls("10.0.0.1").replaceAll("http", "https")} --auto-tls --peer-auto-tls`,
    doctor: `${PLAIN} --cacert m1.etcd/fixtures/client/cert.pem`,
    open: ["client", "peer"],
  },
  {
    title: "a cluster directory",
    server: "--cluster-dir prod",
    doctor: "--cluster-dir prod",
    open: [],
  },
  {
    title: "a left-over --allow-http",
    server: "--cluster-dir prod --allow-http=clients",
    doctor: "--cluster-dir prod",
    open: ["client"],
  },
]) {
  test(
    `open ports with ${title}: ${open.join(", ") || "none"}`,
    { skip: skipReason() || skipNamespaces() },
    async (t) => {
      const site = new SecureSite(t);
      const lines = `
      ip link set lo up; ip address add 10.0.0.1/32 dev lo
      ${(isEtcd ? reference() : walnut()).command.map(shellWord).join(" ")} --name m1 ${server} 2>log &
      until grep -qs 'ready to serve' log; do kill -0 $!; sleep 0.1; done
      NO_PROXY='*' walnut doctor ${doctor} --skip disks`;
      const report = await site.must(
        `walnut init prod m1=10.0.0.1; export -f walnut; unshare --net --pid --fork --mount-proc bash -ec ${shellWord(lines)}`,
      );
      const named = (text: string): string[] =>
        [...text.matchAll(/(\w+) port (of m1 )?is open to the network/g)]
          .map(([, port]) => port!)
          .sort();
      assert.deepEqual(named(report), open);
      if (!isEtcd) assert.deepEqual(named(await site.must("cat log")), open);
    },
  );
}
