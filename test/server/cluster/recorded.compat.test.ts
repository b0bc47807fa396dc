/**
 * What Walnut adds to its log, beside real etcd: the name in a client's certificate, the mark of an
 * expiry, and the record of outcomes. etcd must apply and replay such entries, and start on such a
 * directory.
 */
import assert from "node:assert/strict";
import { readFileSync } from "node:fs";
import { request } from "node:https";
import test, { after } from "node:test";
import { textFromUtf8 } from "../../../src/base/binary/text.ts";
import { NodeDisk } from "../../../src/base/platform/node/disk.ts";
import { NodeClock } from "../../../src/base/platform/node/clock.ts";
import { EntryParts, RequestField } from "../../../src/base/proto/entry-parts.ts";
import { type Entry, EntryType } from "../../../src/base/proto/raft.ts";
import { layoutOf } from "../../../src/storage/data-directory/layout.ts";
import { believedOutcomes } from "../../../src/storage/outcomes/test-support/read-all.ts";
import { readWal } from "../../../src/storage/wal/read.ts";
import { asReference, etcd, reference, skipReason, walnut } from "../../support/binaries.ts";
import { Cluster } from "../../support/cluster.ts";
import { AUTHORITY, type Issued, Openssl } from "../../support/openssl.ts";
import { freePort } from "../../support/ports.ts";
import { TestServers } from "../../support/servers.ts";
import { run } from "../../support/tools.ts";

const servers = new TestServers();
after(() => servers.clear());

const REQUEST_BYTES_MAX = 2_000;

async function entriesOf(dataDir: string): Promise<readonly Entry[]> {
  const platform = { disk: new NodeDisk(), clock: new NodeClock() };
  const { entries } = await readWal(platform, layoutOf(dataDir).walDir, { index: 0, term: 0 });
  return entries;
}

/** Describes each request for keys or leases by its kind, and by the names in its header. */
function sendersOf(entries: readonly Entry[]): string[] {
  const kinds = ["put", "deleteRange", "txn", "leaseGrant", "leaseRevoke"] as const;
  const parts = new EntryParts();
  return entries.flatMap(({ type, data }) => {
    if (type !== EntryType.normal) return [];
    const kind = parts.read(data) && kinds.find((each) => RequestField[each] === parts.kind);
    if (typeof kind !== "string") return [];
    const user = textFromUtf8(data.subarray(parts.userStart, parts.userEnd));
    const name = textFromUtf8(data.subarray(parts.certificateStart, parts.certificateEnd));
    return [parts.hasSecondId ? "expiry" : `${kind} ${user}/${name}`];
  });
}

/** Puts a key through the gateway, and returns the status of the response. */
function putThroughGateway(url: string, authority: Issued, client: Issued): Promise<unknown> {
  const options = {
    method: "POST",
    agent: false,
    ca: readFileSync(authority.certificate.path),
    cert: readFileSync(client.certificate.path),
    key: readFileSync(client.key.path),
  } as const;
  return new Promise((resolve, reject) => {
    request(`${url}/v3/kv/put`, options, (response) => resolve(response.resume().statusCode))
      .on("error", reject)
      .end(JSON.stringify({ key: btoa("g"), value: btoa("1") }));
  });
}

test(
  "etcd applies and replays entries that name a certificate",
  { skip: skipReason() },
  async () => {
    const openssl = new Openssl(servers.folder);
    const authority = openssl.issue({ extensions: AUTHORITY });
    const issue = (name: string): Issued =>
      openssl.issue({
        issuer: authority,
        subject: `/CN=${name}`,
        extensions: ["subjectAltName = IP:127.0.0.1"],
      });
    const [own, root] = [issue("server"), issue("root")];
    const url = `https://127.0.0.1:${await freePort()}`;

    // Only the first member has a port with TLS. Its `db` commits rarely, so etcd must replay the log.
    const binaries = [asReference(walnut()), reference(), etcd("3.5.16")];
    const cluster = await Cluster.start(servers, binaries, {
      placement: ({ name, clientPort }) => {
        const flags = [
          `--listen-client-urls=http://127.0.0.1:${clientPort},${url}`,
          `--cert-file=${own.certificate.path}`,
          `--key-file=${own.key.path}`,
          `--trusted-ca-file=${authority.certificate.path}`,
          "--client-cert-auth",
          `--max-request-bytes=${REQUEST_BYTES_MAX}`,
          "--backend-batch-interval=1h",
        ];
        return Promise.resolve({ flags: name === "m1" ? flags : [] });
      },
    });
    const member = cluster.members[0]!;
    const { dataDir } = member.memberConfig;
    await cluster.moveLeader(member);

    const { etcdctl } = reference();
    const withCertificate = [
      `--endpoints=${url}`,
      `--cacert=${authority.certificate.path}`,
      `--cert=${root.certificate.path}`,
      `--key=${root.key.path}`,
    ];
    const withoutCertificate = [`--endpoints=${member.address}`];
    const send = async (flags: string[], words: string, input = ""): Promise<string> => {
      const { code, stdout, stderr } = await run(etcdctl, [...flags, ...words.split(" ")], {
        input,
      });
      assert.equal(code, 0, stderr);
      return stdout;
    };

    // 1. Each way into the log names the certificate. An expiry has no client.
    const grant = async (): Promise<string> =>
      (await send(withCertificate, "lease grant 2")).split(" ")[1]!;
    await send(withCertificate, `lease revoke ${await grant()}`);
    await send(withCertificate, `put leased 1 --lease=${await grant()}`);
    await send(withCertificate, "lock leased-lock --ttl=60 true");
    while ((await send(withCertificate, "get leased")) !== "");
    await cluster.moveLeader(cluster.members[1]!);
    await send(withCertificate, "txn", "\nput a 1\n\n\n");
    await send(withCertificate, "del a");
    assert.equal(await putThroughGateway(url, authority, root), 200);
    await send(withoutCertificate, "put b 1");

    // 2. The name does not count against the limit of a request's size.
    const largestValue = "v".repeat(REQUEST_BYTES_MAX - 23);
    for (const flags of [withoutCertificate, withCertificate]) {
      await send(flags, `put c ${largestValue}`);
      const { stderr } = await run(etcdctl, [...flags, "put", "c", `${largestValue}vv`]);
      assert.match(stderr, /request is too large/);
    }
    const senders = sendersOf(await entriesOf(dataDir));
    assert.deepEqual(
      new Set(senders.slice(0, -6)).difference(new Set(["expiry"])),
      new Set([
        "leaseGrant /root",
        "put /root",
        "txn /root",
        "deleteRange /root",
        "leaseRevoke /root",
      ]),
    );
    assert.ok(senders.includes("expiry"));
    assert.deepEqual(senders.slice(-6), [
      "txn /root",
      "deleteRange /root",
      "put /root",
      "put /",
      "put /",
      "put /root",
    ]);
    await cluster.sameHash("after Walnut has proposed");

    // 3. etcd replays these entries, and writes more. What is recorded stays right.
    await member.kill();
    await cluster.restart(member, reference());
    await send(withCertificate, "put d 1");
    await cluster.sameHash("after etcd has replayed");
    await member.stop();
    await cluster.restart(member, binaries[0]);
    await send(withCertificate, "put e 1");
    const { revision } = await cluster.sameHash("after Walnut has returned");

    // 4. With authentication, the header has the user alone.
    await send(withCertificate, "user add root --no-password");
    await send(withCertificate, "auth enable");
    await send(withCertificate, "put f 1");
    await member.stop();

    const entries = await entriesOf(dataDir);
    assert.deepEqual(sendersOf(entries).slice(-2), ["put /root", "put root/"]);
    const believed = await believedOutcomes(new NodeDisk(), layoutOf(dataDir).outcomesDir, entries);
    const revisions = [...believed.values()].flatMap((each) =>
      each.hasChanges ? each.revision : [],
    );
    const allRevisions = Array.from({ length: revision }, (_, i) => i + 2);
    const revisionOfEtcd = revision - 1;
    assert.deepEqual(
      revisions,
      allRevisions.filter((each) => each !== revisionOfEtcd),
    );
  },
);
