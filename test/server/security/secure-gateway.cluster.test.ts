/**
 * Clients of the JSON gateway in a cluster from `walnut init`: their certificates, and their tokens
 * while members fail.
 */
import assert from "node:assert/strict";
import { once } from "node:events";
import { writeFileSync } from "node:fs";
import { connect } from "node:http2";
import { request } from "node:https";
import { text } from "node:stream/consumers";
import test from "node:test";
import { setTimeout as sleep } from "node:timers/promises";
import { WebSocket } from "ws";
import { until } from "../../../src/base/test-support/until.ts";
import { PATIENTLY, SecureSite } from "../../support/secure-site.ts";

const DIR = "--cluster-dir prod";
const TTL_SECONDS = 3;
const KEY = { key: btoa("/shop/a") };
const INVALID = /invalid auth token/;

/** A client with the files in a folder. It returns the status and the body. */
class Gateway {
  readonly #site: SecureSite;
  readonly #folder: string;
  readonly #headers: Record<string, string>;

  constructor(site: SecureSite, folder: string, headers: Record<string, string> = {}) {
    this.#site = site;
    this.#folder = folder;
    this.#headers = headers;
  }

  post(member: number, path: string, body: object): Promise<string> {
    const options = {
      ...this.#site.tls(this.#folder),
      method: "POST",
      headers: this.#headers,
      agent: false,
    };
    return new Promise((resolve, reject) => {
      request(`${this.#site.urls[member]}/v3/${path}`, options, (response) =>
        resolve(text(response).then((answer) => `${response.statusCode} ${answer}`)),
      )
        .on("error", reject)
        .end(JSON.stringify(body));
    });
  }

  /** The first leader that an observer of this election gets; empty if the stream ends without one. */
  async observe(name: string): Promise<string> {
    const options = {
      ...this.#site.tls(this.#folder),
      method: "POST",
      headers: this.#headers,
      agent: false,
    };
    const call = request(`${this.#site.urls[0]}/v3/election/observe`, options).end(
      `{"name":"${btoa(name)}"}`,
    );
    const [response] = (await once(call, "response")) as [AsyncIterable<Buffer>];
    for await (const chunk of response) return String(chunk);
    return "";
  }

  get(member = 0): Promise<string> {
    return this.post(member, "kv/range", KEY);
  }

  /** The same client with a new token of the user `web`. */
  async login(): Promise<Gateway> {
    const answer = await this.post(0, "auth/authenticate", { name: "web", password: "secret" });
    return new Gateway(this.#site, this.#folder, {
      authorization: /"token":"([^"]+)"/.exec(answer)![1]!,
    });
  }
}

async function addWeb(site: SecureSite): Promise<Gateway> {
  await site.must(`walnut certificate web ${DIR} --gateway --readwrite /shop/`);
  await setPassword(site);
  return new Gateway(site, "web");
}

const setPassword = (site: SecureSite): Promise<string> =>
  site.must(`echo secret | walnut user passwd web --interactive=false ${DIR}`);

/**
 * Resolves when a token that is issued now has expired. A use would prolong it, so this cannot ask
 * until then.
 */
async function untilTokensExpire(web: Gateway): Promise<void> {
  const unused = await web.login();
  await sleep(TTL_SECONDS * 1000 + 100);
  assert.match(await unused.get(), INVALID);
}

test("a certificate identifies its user at the gateway, but not for a web page or without the flag", async (t) => {
  const site = new SecureSite(t);
  await site.init("", ["m1"]);
  await site.start("m1");
  await site.must(`walnut certificate shop ${DIR} --readwrite /shop/`);
  const shop = new Gateway(site, "shop");
  assert.match(await shop.post(0, "kv/put", KEY), /^200/);

  // A client without a password cannot log in again, so a change of users must not fail its calls.
  const change = { isOver: false };
  await shop.post(0, "lease/grant", { ID: 1, TTL: 600 });
  const paths = [
    "kv/put",
    "kv/range",
    "kv/deleterange",
    "kv/put",
    "lock/lock",
    "lock/unlock",
    "election/campaign",
  ];
  const calling = paths.map(async (path) => {
    const isQueued = path === "lock/lock" || path === "election/campaign";
    const body = isQueued ? { name: btoa(`/shop/${path}`), lease: 1 } : KEY;
    do assert.match(await shop.post(0, path, body), /^200/);
    while (!change.isOver);
  });
  const changed = site.must(
    `walnut certificate other ${DIR} --readwrite /other/ --readwrite /more/`,
  );
  await Promise.all([
    changed.finally(() => {
      change.isOver = true;
    }),
    ...calling,
  ]);
  await shop.post(0, "kv/put", KEY);
  assert.match(await shop.post(0, "kv/put", { key: btoa("/other") }), /^403.*permission denied/);
  assert.match(await new Gateway(site, "shop", { authorization: "x" }).get(), INVALID);
  const web = await addWeb(site);
  assert.match(await web.post(0, "cluster/member/list", {}), /user name is empty/);
  const election = "/shop/election/campaign";
  assert.match(await shop.observe(election), /"kv":/);
  for (const stranger of [web, new Gateway(site, "other")]) {
    assert.equal(await stranger.observe(election), "");
  }
  assert.match(
    await new Gateway(site, "shop", { origin: "https://page.example" }).observe(election),
    /^a web page/,
  );

  const [url] = site.urls as [string];
  const overSocket = async (origin?: string): Promise<string> => {
    const socket = new WebSocket(`${url}/v3/kv/range`, {
      ...site.tls("shop"),
      ...(origin && { origin }),
    });
    socket.on("open", () => socket.send(JSON.stringify(KEY)));
    return once(socket, "message").then(String, String);
  };
  const overGrpc = async (headers: Record<string, string>): Promise<unknown> => {
    const session = connect(url, site.tls("shop"));
    const head = {
      ":method": "POST",
      ":path": "/etcdserverpb.Cluster/MemberList",
      "content-type": "application/grpc",
    };
    const call = session.request({ ...head, te: "trailers", ...headers }).end(Buffer.alloc(5));
    const [response] = (await once(call, "response")) as [Record<string, unknown>];
    session.destroy();
    return response["grpc-message"];
  };
  assert.match(await overSocket(), /"count":"1"/);
  assert.equal(await overGrpc({}), undefined);
  assert.match(String(await overGrpc({ "grpcgateway-accept": "*/*" })), /user name is empty/);
  // After DNS rebinding, the origin of a page is the member's.
  for (const origin of ["https://page.example", url]) {
    assert.match(await new Gateway(site, "shop", { origin }).get(), /^403 a web page may not/);
    assert.match(await overSocket(origin), /403/);
    assert.match(String(await overGrpc({ origin })), /user name is empty/);
  }

  await site.stop("m1");
  await site.start("m1", ["--cluster-dir=prod", "--gateway-cert-auth=false"]);
  assert.match(await shop.get(), /^400 CommonName of client/);
  assert.match(await shop.observe(election), /^CommonName of client/);
});

test("a token in use stays valid on members that restart, also without its own member, until the password changes", async (t) => {
  const site = new SecureSite(t);
  await site.init();
  await site.startAll();
  const client = await (await addWeb(site)).login();
  for (const [member, name] of [
    [1, "m2"],
    [2, "m3"],
  ] as const) {
    await site.stop(name);
    await site.start(name);
    if (name === "m3") await site.stop("m1", "SIGKILL");
    assert.match(await client.post(member, "kv/range", { ...KEY, serializable: true }), /^200/);
  }
  await site.start("m1");
  await site.stop("m3");
  await setPassword(site);
  await site.start("m3");
  for (const member of [0, 1, 2]) assert.match(await client.get(member), INVALID);
});

for (const kind of ["simple", `jwt,sign-method=HS256,priv-key=../jwt-key,ttl=${TTL_SECONDS}s`]) {
  test(`a call that waits outlasts its token, and leaves no key if its user loses it: ${kind}`, async (t) => {
    const site = new SecureSite(t);
    await site.init("", ["m1"]);
    writeFileSync(site.path("jwt-key"), "a key for this test");
    await site.start("m1", [
      "--cluster-dir=prod",
      `--auth-token=${kind}`,
      `--auth-token-ttl=${TTL_SECONDS}`,
      "--bcrypt-cost=4",
    ]);
    await site.must(`walnut certificate shop ${DIR} --readwrite /shop/`);
    const [shop, web] = [new Gateway(site, "shop"), await addWeb(site)];
    const queue = { key: btoa("/shop/"), range_end: btoa("/shop0") };
    const count = async (): Promise<number> =>
      Number(/"count":"(\d+)"/.exec(await shop.post(0, "kv/range", queue))?.[1] ?? 0);
    const waitBehindShop = async (meanwhile: () => Promise<unknown>): Promise<string[]> => {
      const owned: string[] = [];
      const waiting: Promise<string>[] = [];
      for (const path of ["lock/lock", "election/campaign"]) {
        const name = btoa(`/shop/${path}`);
        owned.push(/"key":"([^"]+)"/.exec(await shop.post(0, path, { name }))![1]!);
        waiting.push((await web.login()).post(0, path, { name }));
      }
      await until(async () => (await count()) === 4, "two owners and two that wait", PATIENTLY);
      await meanwhile();
      for (const key of owned) await shop.post(0, "kv/deleterange", { key });
      return Promise.all(waiting);
    };

    for (const answer of await waitBehindShop(() => untilTokensExpire(web))) {
      assert.match(answer, /^200/);
    }
    await shop.post(0, "kv/deleterange", queue);
    for (const answer of await waitBehindShop(() => setPassword(site))) {
      assert.match(answer, /^500.*(auth token|is old)/);
    }
    assert.equal(await count(), 0);
    for (const answer of await waitBehindShop(() => site.must(`walnut user delete web ${DIR}`))) {
      assert.doesNotMatch(answer, /^200/);
    }
    assert.equal(await count(), 0);
  });
}
