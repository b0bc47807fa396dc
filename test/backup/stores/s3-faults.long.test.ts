import assert from "node:assert/strict";
import { createHash } from "node:crypto";
import dns from "node:dns";
import { syncBuiltinESMExports } from "node:module";
import test from "node:test";
import { setTimeout as sleep } from "node:timers/promises";
import { inspect } from "node:util";
import { until } from "../../../src/base/test-support/until.ts";
import { gibibytes, mebibytes } from "../../../src/base/units.ts";
import { mergedKey, snapshotKey } from "../../../src/backup/continuous/format/keys.ts";
import { retryWhileBusy } from "../../../src/backup/continuous/reading/retrying-store.ts";
import { partBytesFor } from "../../../src/backup/continuous/node/s3/multipart.ts";
import { freePort } from "../../support/ports.ts";
import { TEST_CREDENTIALS } from "../../support/s3-environment.ts";
import { contentOf, create, fails, keysIn, operationsOf, textOf } from "./conformance.ts";
import { mockStore, refusal, WRITTEN, xml, type Answer, type MockRequest } from "./mock-s3.ts";

const md5 = (bytes: Buffer): string => createHash("md5").update(bytes).digest("base64");
const page = (keys: readonly string[], rest = "<IsTruncated>false</IsTruncated>"): Answer =>
  xml(
    "ListBucketResult",
    rest + keys.map((key) => `<Contents><Key>${key}</Key><Size>1</Size></Contents>`).join(""),
  );
const conditions = (requests: readonly MockRequest[]): unknown[] =>
  requests.map(({ headers }) => headers["if-none-match"]);

test("writes have a checksum that all stores know, and share a connection", async (t) => {
  const { store, requests, connections } = await mockStore(t, ({ operation }) =>
    operation === "PutObject" ? WRITTEN : xml("DeleteResult", ""),
  );
  await create(store, "a/1");
  await store.write("a/2", [], 0);
  await store.remove(["a/1", "a/2"]);
  assert.deepEqual(
    requests.map(({ path }) => path),
    ["/bucket/prod/a/1", "/bucket/prod/a/2", "/bucket/"],
  );
  for (const { headers, body } of requests) {
    assert.equal(headers["content-md5"], md5(body));
    assert.deepEqual(
      Object.keys(headers).filter((name) => /checksum|trailer|expect|encoding/.test(name)),
      [],
    );
  }
  assert.equal(connections(), 1);
});

for (const [order, rank, skips] of [
  ["by name", (key: string) => key, true],
  ["by a hash", (key: string) => md5(Buffer.from(key)), false],
] as const) {
  test(`a listing is complete in a store that sorts ${order}, and ${skips ? "skips" : "reads"} the earlier keys`, async (t) => {
    const keys = ["timelines/000001.json", "a/1", "a/2", "a/3", "a/4", "a/5"].map(
      (key) => `prod/${key}`,
    );
    const { store, requests } = await mockStore(t, ({ query }) => {
      const after = query.get("start-after");
      return page(
        keys.filter(
          (key) => key.startsWith(query.get("prefix")!) && (!after || rank(key) > rank(after)),
        ),
      );
    });
    assert.deepEqual(await keysIn(store, "a/", "a/1"), ["a/2", "a/3", "a/4", "a/5"]);
    requests.length = 0;
    assert.deepEqual(await keysIn(store, "a/", "a/3"), ["a/4", "a/5"]);
    assert.deepEqual(
      requests.map(({ query }) => query.get("start-after")),
      [skips ? "prod/a/3" : null],
    );
  });
}

test("a listing gets more time from a store that has just responded", async (t) => {
  const { body } = page(["prod/a/1"]);
  const { store } = await mockStore(
    t,
    (_request, count, response) =>
      count === 1 ? WRITTEN : void setTimeout(() => response.end(body), 1500),
    { stallMs: 1000 },
  );
  await create(store, "a/1");
  assert.deepEqual(await keysIn(store, "a/"), ["a/1"]);
});

test("a store that responds to the list of unfinished uploads with NoSuchUpload has none", async (t) => {
  const { store } = await mockStore(t, () => refusal(404, "NoSuchUpload"));
  await assert.doesNotReject(store.removeUnfinished(0));
});

test("throttling, a conflict and a damaged upload are repeated, a few times", async (t) => {
  const refusals = [
    refusal(503, "SlowDown"),
    refusal(409, "ConditionalRequestConflict"),
    refusal(400, "BadDigest"),
    refusal(429, ""),
  ];
  for (const answer of refusals) {
    const { store, requests } = await mockStore(t, (_, count) => (count === 2 ? WRITTEN : answer));
    assert.equal(await create(store, "a/1"), true);
    await fails(
      create(store, "a/2"),
      "BACKUP_UNREACHABLE",
      /^cannot write s3:\/\/bucket\/prod\/a\/2 at http:.*try again later$/,
    );
    assert.deepEqual(conditions(requests), ["*", "*", "*", "*", "*"]);
  }
});

test("a store that rejects If-None-Match is written without it", async (t) => {
  for (const answer of [refusal(501, "NotImplemented"), refusal(400, "InvalidArgument")]) {
    const { store, requests } = await mockStore(t, ({ headers }) =>
      "if-none-match" in headers ? answer : WRITTEN,
    );
    assert.deepEqual([await create(store, "a/1"), await create(store, "a/1")], [true, true]);
    assert.deepEqual(conditions(requests), ["*", undefined, undefined]);
  }
});

test("a store that has accepted If-None-Match is never written without it", async (t) => {
  const { store, requests } = await mockStore(t, (_, count) =>
    count === 1 ? WRITTEN : refusal(501, "NotImplemented"),
  );
  await create(store, "a/1");
  await fails(create(store, "a/1"), "BACKUP_UNREACHABLE");
  assert.deepEqual(conditions(requests), ["*", "*"]);
});

test("a full store and a used-up quota are neither an outage nor a lack of permission", async (t) => {
  for (const answer of [refusal(507, "XMinioStorageFull"), refusal(403, "QuotaExceeded")]) {
    await fails(
      create((await mockStore(t, () => answer)).store, "a/1"),
      "BACKUP_FULL",
      /free some space in the backup storage/,
    );
  }
});

test("only NoSuchKey means that an object is missing", async (t) => {
  const answers: [Answer, RegExp][] = [
    [refusal(404, "NoSuchBucket"), /create the bucket/],
    [refusal(403, "AccessDenied", "Access Denied"), /the permission s3:/],
    [
      refusal(403, "InvalidObjectState", "It is archived"),
      /^(?!.*permission).*InvalidObjectState: It is archived/,
    ],
    [
      refusal(403, "AccessDenied", "storage cap exceeded"),
      /^(?!.*permission).*storage cap exceeded/,
    ],
    [{ status: 404, body: "<html><body>Not Found</body></html>" }, /HTTP 404.*that of an S3 API/],
    [{ status: 404 }, /HTTP 404.*that of an S3 API/],
  ];
  for (const [answer, detail] of answers) {
    const { store } = await mockStore(t, () => answer);
    for (const operation of operationsOf(store)) await fails(operation(), "BACKUP_DENIED", detail);
  }
});

test("a server that answers 200 to everything is no empty store, and takes no write", async (t) => {
  for (const body of ["", "<html><body>Sign in</body></html>", "{}"]) {
    const { store } = await mockStore(t, () => ({ body }));
    await fails(keysIn(store, "a/"), "BACKUP_UNREACHABLE", /that of an S3 API/);
    await fails(create(store, "a/1"), "BACKUP_UNREACHABLE", /that of an S3 API/);
  }
});

test("a listing is decoded if the store has encoded it, and goes on after an empty page", async (t) => {
  const more = (token: string): string =>
    `<IsTruncated>true</IsTruncated><NextContinuationToken>${token}</NextContinuationToken>`;
  const pages = [
    page(["prod/a/", "prod%2Fa/1+%2B%C3%BC"], `<EncodingType>url</EncodingType>${more("x+/=")}`),
    page([], more("y")),
    page(["prod/a/2+%2B"]),
  ];
  const { store, requests } = await mockStore(t, (_, count) => pages[count - 1]);
  assert.deepEqual(await keysIn(store, "a/"), ["a/1 +ü", "a/2+%2B"]);
  assert.deepEqual(
    requests.map(({ query }) => [query.get("start-after"), query.get("continuation-token")]),
    [
      [null, null],
      [null, "x+/="],
      [null, "y"],
    ],
  );
});

test("a listing that is incomplete, endless, foreign or huge is an error", async (t) => {
  const answers = [
    page(["prod/a/1"], "<IsTruncated>true</IsTruncated>"),
    page([], "<IsTruncated>true</IsTruncated><NextContinuationToken>same</NextContinuationToken>"),
    page(["prod2/a/1"]),
    { body: page(["prod/a/1", "prod/a/2"]).body!.replace(/<Contents><Key>prod\/a\/2.*/, "") },
    { body: " ".repeat(mebibytes(17)) },
  ];
  for (const answer of answers) {
    await fails(keysIn((await mockStore(t, () => answer)).store, "a/"), "BACKUP_UNREACHABLE");
  }
});

test("the store's text is cut and escaped, and no secret is in an error", async (t) => {
  const token = "the-token-of-the-session";
  const message = `\u009b2J\nagain ${TEST_CREDENTIALS.secret} ${token} ${"long".repeat(1000)}`;
  const { store } = await mockStore(t, () => refusal(403, "AccessDenied", message), {
    env: { AWS_SESSION_TOKEN: token },
  });
  const error = await fails(
    create(store, "a/1"),
    "BACKUP_DENIED",
    /\(HTTP 403 AccessDenied: \\u009b2J\\nagain \*\*\* \*\*\* long/,
  );
  assert.ok(error.message.length < 600);
  for (const secret of [token, TEST_CREDENTIALS.secret]) {
    assert.ok(!inspect(error, { depth: 9 }).includes(secret));
  }
});

test("keys that DeleteObjects could not remove are tried singly, as are all where it is missing", async (t) => {
  const partly = xml(
    "DeleteResult",
    "<Error><Key>prod/2</Key><Code>InternalError</Code></Error><Error><Key>prod/3</Key><Code>NoSuchKey</Code></Error>",
  );
  const first = await mockStore(t, (_, count) => {
    if (count === 2) return { status: 204 };
    return count % 2 === 1 && count < 4 ? partly : refusal(403, "AccessDenied", "Access Denied");
  });
  await first.store.remove(["1", "2", "3"]);
  assert.deepEqual(
    first.requests.map(({ path }) => path),
    ["/bucket/", "/bucket/prod/2"],
  );
  await fails(
    first.store.remove(["1", "2", "3"]),
    "BACKUP_DENIED",
    /cannot remove s3:\/\/bucket\/prod\/2 .*s3:DeleteObject/,
  );

  const second = await mockStore(t, ({ operation }) =>
    operation === "DeleteObjects" ? refusal(501, "NotImplemented") : refusal(404, "NoSuchKey"),
  );
  for (const _ of [1, 2]) await second.store.remove(["1", "2"]);
  assert.deepEqual(
    second.requests.map(({ operation }) => operation),
    ["DeleteObjects", ...Array<string>(4).fill("DeleteObject")],
  );
});

test("a request removes at most 1,000 keys", async (t) => {
  const { store, requests } = await mockStore(t, () => xml("DeleteResult", ""));
  await store.remove(Array.from({ length: 1002 }, (_, index) => String(index)));
  assert.deepEqual(
    requests.map(({ body }) => String(body).split("<Key>").length - 1),
    [1000, 2],
  );
});

test("parts have at least 5 MiB, and 10,000 of them hold twice the estimate", () => {
  for (const bytes of [0, mebibytes(1), gibibytes(39), gibibytes(40), gibibytes(2000)]) {
    assert.ok(
      partBytesFor(bytes) >= Math.max(mebibytes(5), (2 * bytes) / 10_000) &&
        partBytesFor(bytes) <= gibibytes(5),
    );
  }
});

test("an error inside the 200 of a completion fails the upload, which is aborted", async (t) => {
  for (const body of [`  \n${refusal(200, "InternalError").body!.replace(/<\?.*\?>/, "")}`, "  "]) {
    const { store, requests } = await mockStore(t, ({ operation }, count) => {
      if (operation === "CreateMultipartUpload") {
        return xml("InitiateMultipartUploadResult", "<UploadId>u</UploadId>");
      }
      if (operation === "CompleteMultipartUpload") {
        return count === 3 ? { body } : refusal(404, "NoSuchUpload");
      }
      return WRITTEN;
    });
    await fails(store.write("a/1", [Buffer.alloc(mebibytes(8))], 0), "BACKUP_UNREACHABLE");
    assert.equal(requests[1]!.headers["content-md5"], md5(Buffer.alloc(mebibytes(8))));
    assert.equal(requests.at(-1)!.operation, "AbortMultipartUpload");
  }
});

test("old uploads of this prefix are aborted, on all pages", async (t) => {
  const upload = (key: string, id: string, year: number): string =>
    `<Upload><Key>${key}</Key><UploadId>${id}</UploadId><Initiated>${year}-01-01T00:00:00.000Z</Initiated></Upload>`;
  const merged = mergedKey(1, { first: 1, last: 2, index: 3 });
  const snapshot = snapshotKey(
    1,
    { index: 1, revision: 1, sequence: 1, at: 1, shortTimelineId: "0123abcd" },
    true,
  );
  const foreign = [
    `prod2/${merged}`,
    `prod/staging/${merged}`,
    "prod/film.mp4",
    "prod/snapshots/000001/disk.img",
  ];
  const more =
    "<IsTruncated>true</IsTruncated><NextKeyMarker>k</NextKeyMarker><NextUploadIdMarker>m</NextUploadIdMarker>";
  const { store, requests } = await mockStore(t, ({ operation, query }) => {
    if (operation === "AbortMultipartUpload") return refusal(404, "NoSuchUpload");
    const isSecond = query.get("key-marker") === "k" && query.get("upload-id-marker") === "m";
    return xml(
      "ListMultipartUploadsResult",
      isSecond
        ? upload(`prod/${snapshot}`, "c", 2001) +
            foreign.map((key) => upload(key, "d", 2001)).join("")
        : more + upload(`prod/${merged}`, "a", 2001) + upload(`prod/${merged}`, "b", 2003),
    );
  });
  await store.removeUnfinished(Date.UTC(2002, 0));
  assert.deepEqual(
    requests.flatMap(({ query }) => query.get("uploadId") ?? []),
    ["a", "c"],
  );
});

test("a request that hangs ends, before its response or in the middle of it, and a write is not repeated", async (t) => {
  for (const status of [undefined, 200, 503]) {
    const { store, requests } = await mockStore(
      t,
      (_request, _count, response) => {
        if (status !== undefined) response.writeHead(status, { "content-length": 9 }).write("<");
      },
      { stallMs: 300 },
    );
    const operations = operationsOf(store);
    await Promise.all(operations.map((run) => fails(run(), "BACKUP_UNREACHABLE", /no progress/)));
    const writes = requests.filter(({ operation }) => !/^(Get|List)/.test(operation));
    assert.ok(writes.length <= 3 && (status === undefined || requests.length <= operations.length));
  }
});

test("a read waits for a slow store, and is sent again meanwhile in case it was lost", async (t) => {
  for (const answered of [1, 3]) {
    const responses: { end(text: string): unknown }[] = [];
    const { store } = await mockStore(
      t,
      (_request, _count, response) => {
        if (responses.push(response) === 3) responses[answered - 1]!.end("found");
      },
      { stallMs: 500 },
    );
    assert.equal(await textOf(store, "a/1"), "found");
  }
});

test("a store that comes back slow after a failure can be read again", async (t) => {
  let isDown = true;
  const { store } = await mockStore(
    t,
    (_request, _count, response) =>
      void (isDown ? response.destroy() : sleep(250).then(() => response.end("found"))),
    { stallMs: 200 },
  );
  await assert.rejects(textOf(store, "a/1"), { code: "BACKUP_UNREACHABLE" });
  isDown = false;
  let text: string | undefined;
  for (let reads = 0; reads < 30 && text === undefined; reads++) {
    text = await textOf(store, "a/1").catch(() => undefined);
  }
  assert.equal(text, "found");
});

test("neither a slow response nor a slow reader is a hang", async (t) => {
  const { store } = await mockStore(
    t,
    (_request, count, response) => {
      if (count === 1) return { body: "x".repeat(1_000_000) };
      let rest = 30;
      const timer = setInterval(() => {
        if (rest-- > 0) {
          response.write("x");
          return;
        }
        clearInterval(timer);
        response.end();
      }, 50);
      return undefined;
    },
    { stallMs: 1000 },
  );
  const large = (await store.read("large"))![Symbol.asyncIterator]();
  let bytes = (await large.next()).value.length as number;
  assert.equal(await textOf(store, "slow"), "x".repeat(30));
  for (let next = await large.next(); next.done !== true; next = await large.next()) {
    bytes += next.value.length;
  }
  assert.equal(bytes, 1_000_000);
});

test("a body that ends early is an error, also if the store ignores the range of the next request", async (t) => {
  const { store } = await mockStore(t, (_request, _count, response) => {
    response
      .writeHead(200, { "content-length": 9, etag: '"1"' })
      .write("half", () => void sleep(20).then(() => response.destroy()));
    return undefined;
  });
  await fails(contentOf(store, "a/1"), "BACKUP_UNREACHABLE", /after \d bytes/);
});

test("close ends a request that hangs, and a read in its middle", async (t) => {
  const { store, requests } = await mockStore(t, (_request, count, response) => {
    if (count === 1) response.write("x");
  });
  const parts = (await store.read("a/1"))![Symbol.asyncIterator]();
  await parts.next();
  const ended = [parts.next(), create(store, "a/1")].map((work) => fails(work, "BACKUP_STOPPED"));
  await until(() => requests.length === 2);
  store.close();
  await Promise.all(ended);
});

test("a store that is down is named", async (t) => {
  const endpoint = `http://127.0.0.1:${await freePort()}`;
  const { store } = await mockStore(t, () => undefined, { env: { AWS_ENDPOINT_URL_S3: endpoint } });
  await fails(
    keysIn(store, "a/"),
    "BACKUP_UNREACHABLE",
    new RegExp(`at ${endpoint} \\(connect ECONNREFUSED`),
  );
});

test("all requests wait for one lookup; the bucket is in the host name only on request", async (t) => {
  const answers: (() => void)[] = [];
  const hosts: string[] = [];
  const { lookup } = dns;
  const mocked = t.mock.method(
    dns,
    "lookup",
    (host: string, options: dns.LookupAllOptions, done: (...found: unknown[]) => void) => {
      if (host === "127.0.0.1") return lookup(host, options, done);
      hosts.push(host);
      answers.push(() => done(null, [{ address: "127.0.0.1", family: 4 }]));
    },
  );
  syncBuiltinESMExports();
  t.after(() => {
    mocked.mock.restore();
    syncBuiltinESMExports();
  });
  for (const style of [undefined, "false"]) {
    const { store, endpoint } = await mockStore(t, () => WRITTEN, {
      env: { AWS_S3_FORCE_PATH_STYLE: style },
      stallMs: 300,
    });
    process.env["AWS_ENDPOINT_URL"] = endpoint.replace("127.0.0.1", "store.localhost");
    await until(async () => {
      await Promise.all(
        ["1", "2", "3"].map((key) =>
          fails(create(store, key), "BACKUP_UNREACHABLE", /no progress/),
        ),
      );
      return answers.length > 0;
    });
    answers.pop()!();
  }
  assert.deepEqual(hosts, ["store.localhost", "bucket.store.localhost"]);
});

test("a restore waits for a busy store, but not for ever, and not for one that refuses", async (t) => {
  let answer: (count: number) => Answer = (count) =>
    count <= 7 ? refusal(503, "SlowDown") : page(["prod/a/1"]);
  const mock = await mockStore(t, (_request, count) => answer(count));
  const pauses: number[] = [];
  const store = retryWhileBusy(mock, (ms) => Promise.resolve(void pauses.push(ms)));
  assert.deepEqual([await keysIn(store, "a/"), pauses], [["a/1"], [500, 1000]]);
  answer = () => refusal(403, "AccessDenied");
  await fails(store.read("a/1"), "BACKUP_DENIED");
  assert.equal(pauses.length, 2);
  answer = () => refusal(429, "TooManyRequests");
  const busy = await fails(mock.store.read("a/1"), "BACKUP_UNREACHABLE");
  t.mock.method(mock.store, "read", () => Promise.reject(busy));
  await fails(store.read("a/1"), "BACKUP_UNREACHABLE", /TooManyRequests/);
  assert.ok(pauses.length > 30);
});

test("a listing ends although the store allows only a few requests between two pauses", async (t) => {
  let allowed = 0;
  const mock = await mockStore(t, ({ query }) => {
    if (allowed-- <= 0) return refusal(503, "SlowDown");
    const keys = ["prod/timelines/000001.json", "prod/a/2"];
    return page(
      keys.filter(
        (key) => key.startsWith(query.get("prefix")!) && key > (query.get("start-after") ?? ""),
      ),
    );
  });
  const store = retryWhileBusy(mock, () => {
    allowed = 6;
    return Promise.resolve();
  });
  assert.deepEqual(await keysIn(store, "a/", "a/1"), ["a/2"]);
});
