import assert from "node:assert/strict";
import test from "node:test";
import { parseMemberList } from "../../base/addresses/member-list.ts";
import { parseArguments } from "../server/arguments.ts";
import { type ServerSettings, settingsOf } from "../server/settings/settings.ts";
import { impliedFlags } from "./member-flags.ts";

function settings(
  list: string,
  addresses: readonly string[],
  ...flags: readonly string[]
): ServerSettings {
  const { given } = parseArguments(["--cluster-dir=/prod", "--name=m1", ...flags]);
  const members = parseMemberList(list, (why) => assert.fail(why));
  return settingsOf(
    new Map([...impliedFlags({ clusterDir: "/prod", members, addresses }, given), ...given]),
  );
}

test("a member listens on all interfaces, unless it shares its machine", () => {
  for (const [list, addresses, advertised, listening] of [
    ["m1=10.0.0.1,m2=10.0.0.2", ["10.0.0.1", "::1"], "10.0.0.1:2379", "0.0.0.0:2379"],
    ["m1=10.0.0.1,m2=10.0.0.2", ["192.168.0.5"], "10.0.0.1:2379", "0.0.0.0:2379"],
    ["m1=10.0.0.1,m2=10.0.0.2", ["10.0.0.1", "10.0.0.2"], "10.0.0.1:2379", "10.0.0.1:2379"],
    ["m1=127.0.0.2:1:2,m2=127.0.0.1", ["127.0.0.1"], "127.0.0.2:1", "127.0.0.2:1"],
    ["m1=[fd00::1]", [], "[fd00::1]:2379", "[::]:2379"],
    ["m1=a.example", ["::1"], "a.example:2379", "[::]:2379"],
    ["m1=https://a.example:2380", [], "a.example:2379", "0.0.0.0:2379"],
  ] as const) {
    const { member, listenClientUrls } = settings(list, addresses);
    assert.deepEqual(
      [member.advertiseClientUrls, listenClientUrls],
      [[`https://${advertised}`], [`https://${listening}`]],
    );
  }
});

test("the command of another machine is rejected", () => {
  assert.throws(
    () => settings("m1=10.0.0.1,m2=10.0.0.2", ["10.0.0.2"]),
    /has the address of m2: set --name \(ETCD_NAME\) to m2/,
  );
});

test("a flag replaces the settings of the directory that would contradict it", () => {
  const { autopilot, member, clientTls, peerTls } = settings(
    "m1=a,m2=b",
    [],
    "--autopilot=false",
    "--cert-file=c",
    "--key-file=k",
  );
  assert.equal(autopilot, undefined);
  assert.deepEqual([...member.initialCluster.keys()], ["m1", "m2"]);
  assert.equal(clientTls?.caKeyFile, undefined);
  assert.match(peerTls!.caKeyFile!, /peer-ca-key\.pem$/);
});
