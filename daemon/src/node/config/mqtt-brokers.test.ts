// Tests MQTT brokers that are configured in ha.cf, in systole.yaml, or in both.
import { readFileSync } from "node:fs";
import { describe, expect, it } from "vitest";
import { check } from "../../features/check/check.js";
import { machine } from "../../testkit/real-machine.js";
import { recordingTerminal } from "../../testkit/recording-terminal.js";
import { loadedFrom, makeHaDirectory, SEED_HA_CF, seedMachine } from "../../testkit/seed-files.js";
import { parseHaCf } from "./heartbeat-files/parse-ha-cf.js";

function load(files: Readonly<Record<string, string>>) {
  return loadedFrom(makeHaDirectory(files));
}

const parse = (lines: string) => {
  const { value, problems } = parseHaCf(`${lines}\nnode a b\n`, "ha.cf");
  return {
    brokers: value.brokers.map(({ name, url, prefix }) => [
      name,
      url,
      ...(prefix === undefined ? [] : [prefix]),
    ]),
    problems: problems.map(({ line, column, severity, code }) => `${line}:${column} ${severity} ${code}`),
  };
};

describe("the directive mqtt", () => {
  it("adds a medium for each broker, named after its host", () => {
    const lines =
      "cluster shop\nmqtt mqtts://west.example # ours\nmqtt ws://east.example:9001/mqtt site/ha\nmqtt mqtt://west.example";
    expect(parse(lines)).toEqual({
      brokers: [
        ["west.example", "mqtts://west.example"],
        ["east.example:9001", "ws://east.example:9001/mqtt", "site/ha"],
        ["west.example-2", "mqtt://west.example"],
      ],
      problems: [],
    });
  });

  it.each([
    ["mqtt", ["1:1 error medium.incomplete", "0:0 error medium.none"]],
    ["mqtt broker", ["1:6 error broker.invalid-url", "0:0 error medium.none"]],
    ["mqtt mqtt://me:s3cret@broker", ["1:6 error broker.invalid-url", "0:0 error medium.none"]],
    ["mqtt mqtt://broker a/#", ["1:20 error broker.invalid-prefix", "0:0 error medium.none"]],
    ["mqtt mqtt://broker a b", ["1:22 error medium.surplus", "0:0 error medium.none"]],
    ["mqtt mqtt://broker", ["1:6 warning cluster.unnamed"]],
    ["mqtt mqtt://broker\ncluster a/b", ["2:9 error cluster.invalid-name"]],
    ["cluster x\nmqtt mqtt://broker\nmqtt mqtt://broker", ["3:6 warning medium.duplicate"]],
  ])("reports the problems of `%s`", (lines, problems) => expect(parse(lines).problems).toEqual(problems));

  it("accepts at most 16 brokers, and checks the name of the cluster only if there is a broker", () => {
    const many = Array.from({ length: 17 }, (_, index) => `mqtt mqtt://b${index}`).join("\n");
    expect(parse(`cluster shop\n${many}`).problems).toEqual(["18:6 error medium.too-many"]);
    expect(parse("cluster a/b\nbcast eth0").problems).toEqual([]);
  });
});

const NO_NETWORK = SEED_HA_CF.replace(/^ucast .*$/m, "").replaceAll(/^(ping|respawn) .*$/gm, "");
const YAML = `plugins:
  - use: transport-mqtt
    with:
      brokers:
        - { name: cloud, url: "mqtts://cloud.example", user: shop, password: { file: /etc/ha.d/mqtt.password } }
transports: ["mqtt:cloud"]
`;

describe("MQTT brokers in the model", () => {
  it("of ha.cf are the configuration of one plugin, and media after the others", () => {
    const { model, problems } = load({
      "ha.cf": `${SEED_HA_CF}cluster shop\nmqtt mqtts://west.example ha\n`,
    });
    expect(problems).toEqual([]);
    expect(model?.plugins.find(({ use }) => use === "transport-mqtt")).toEqual({
      use: "transport-mqtt",
      with: {
        cluster: "shop",
        brokers: [{ name: "west.example", url: "mqtts://west.example", prefix: "ha" }],
      },
    });
    expect(model?.providers.transports).toEqual([
      "ucast:eth0:10.10.180.222",
      "mqtt:west.example",
      "ping:10.10.180.1",
    ]);
  });

  it("are enough as the only media, in either file", () => {
    expect(load({ "ha.cf": `${NO_NETWORK}cluster shop\nmqtt mqtts://west.example\n` }).model).toBeDefined();
    const { model, problems } = load({ "ha.cf": `${NO_NETWORK}cluster shop\n`, "systole.yaml": YAML });
    expect(problems).toEqual([]);
    expect(model?.providers.transports).toEqual(["mqtt:cloud"]);
    expect(load({ "ha.cf": NO_NETWORK }).problems.map(({ code }) => code)).toContain("medium.none");
  });

  it("of both files are joined into one plugin, those of systole.yaml first, with the cluster name of ha.cf", () => {
    const { model } = load({
      "ha.cf": `${SEED_HA_CF}cluster shop\nmqtt mqtts://west.example\n`,
      "systole.yaml": YAML,
    });
    const uses = model?.plugins.filter(({ use }) => use === "transport-mqtt") ?? [];
    expect(uses).toHaveLength(1);
    expect(uses[0]?.with).toMatchObject({
      cluster: "shop",
      brokers: [{ name: "cloud" }, { name: "west.example" }],
    });
  });

  it("count as a network, on which crc is refused", () => {
    const files = {
      "ha.cf": `${NO_NETWORK}cluster shop\nmqtt mqtts://west.example\n`,
      authkeys: "auth 1\n1 crc\n",
    };
    expect(load(files).problems.map(({ code }) => code)).toContain("authkeys.crc-refused");
  });
});

describe("systole check with MQTT brokers", () => {
  async function checked(files: Readonly<Record<string, string>>) {
    const terminal = recordingTerminal();
    const made = makeHaDirectory(files);
    const code = await check(machine, { haDir: made.path }, terminal, seedMachine());
    return { code, out: terminal.written.out.replaceAll(made.path, "/etc/ha.d") };
  }

  it("accepts brokers in both files", async () => {
    const files = { "ha.cf": `${SEED_HA_CF}cluster shop\nmqtt mqtts://west.example\n`, "systole.yaml": YAML };
    expect((await checked(files)).code).toBe(0);
  });

  it("reports an invalid broker with its position, and never shows a password", async () => {
    const yaml = YAML.replace("mqtts://cloud.example", "mqtt://me:s3cret@cloud.example");
    const inYaml = await checked({ "ha.cf": `${SEED_HA_CF}cluster shop\n`, "systole.yaml": yaml });
    expect(inYaml.code).toBe(6);
    expect(inYaml.out).toMatch(
      /systole\.yaml:5:\d+: error: .*must not have a user or a password.*\[plugin\.refused\]/,
    );
    const inHaCf = await checked({
      "ha.cf": `${SEED_HA_CF}cluster shop\nmqtt mqtt://me:s3cret@west.example\n`,
    });
    expect(inHaCf.out).toMatch(
      /ha\.cf:16:6: error: .*\[broker\.invalid-url\]\n {4}mqtt mqtt:\/\/\*{9}@west\.example/,
    );
    expect(inYaml.out + inHaCf.out).not.toContain("s3cret");
    const literal = YAML.replace("{ file: /etc/ha.d/mqtt.password }", "s3cret");
    const { out } = await checked({ "ha.cf": `${SEED_HA_CF}cluster shop\n`, "systole.yaml": literal });
    expect(out).toMatch(/systole\.yaml:5:\d+: error: .*must not contain the password itself/);
    expect(out).not.toContain("s3cret");
  });

  it("accepts the examples in plugins/transport-mqtt/README.md", async () => {
    const text = readFileSync(
      new URL("../../../../plugins/transport-mqtt/README.md", import.meta.url),
      "utf8",
    );
    const [haCf] = /(?<=```text\n)# ha\.cf\n[^`]+/.exec(text) ?? [];
    const [yaml] = /(?<=```yaml\n)# systole\.yaml[^`]+/.exec(text) ?? [];
    if (haCf === undefined || yaml === undefined) throw new Error("the blocks are not there");
    const { code, out } = await checked({ "ha.cf": `${SEED_HA_CF}${haCf}`, "systole.yaml": yaml });
    expect(out).toContain("is good: 0 errors, 0 warnings");
    expect(code).toBe(0);
    expect(
      load({ "ha.cf": `${SEED_HA_CF}${haCf}`, "systole.yaml": yaml }).model?.providers.transports,
    ).toEqual([
      "ucast:eth0:10.10.180.222",
      "mqtt:broker.example",
      "mqtt:other.example",
      "ping:10.10.180.1",
      "mqtt:cloud",
      "mqtt:office",
    ]);
  });
});
