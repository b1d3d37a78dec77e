// Tests how long an address may outlive its daemon: the time of the guard, and the lease of the kernel.
import { describe, expect, it } from "vitest";
import { loadedFrom, makeHaDirectory, SEED_HA_CF } from "../../testkit/seed-files.js";

interface Case {
  readonly keepalive?: string;
  readonly deadtime?: string;
  readonly systoleYaml?: string;
  readonly haresources?: string;
}

/** The configuration of the address agent, and the problems, their files and lines. */
function lease({ keepalive = "500ms", deadtime = "3", systoleYaml, haresources }: Case) {
  const haCf = SEED_HA_CF.replace("keepalive 2", `keepalive ${keepalive}`)
    .replace("deadtime 30", `deadtime ${deadtime}`)
    .replace("warntime 10\n", "");
  const directory = makeHaDirectory({
    "ha.cf": haCf,
    ...(systoleYaml !== undefined && { "systole.yaml": systoleYaml }),
    ...(haresources !== undefined && { haresources }),
  });
  const { model, problems } = loadedFrom(directory);
  return {
    agent: model?.plugins.find(({ use }) => use === "agent-ipaddr")?.with,
    problems: problems.map(({ severity, code }) => `${severity} ${code}`),
    text: problems.map(({ message }) => message).join("\n"),
    places: problems.map(({ file, line }) => `${file.split("/").at(-1)}:${line}`),
  };
}

describe("the guard of addresses", () => {
  it.each([
    ["2", "30", 27_800],
    ["100ms", "1", 700],
    ["100ms", "500ms", 300],
    ["100ms", "375ms", 200],
    ["50ms", "300ms", 190],
    ["20ms", "110ms", 40],
  ])(
    "with keepalive %s and deadtime %s removes addresses after %i ms of silence",
    (keepalive, deadtime, guardMs) => {
      const { agent, problems } = lease({ keepalive, deadtime });
      expect(problems).toEqual([]);
      expect(agent).toMatchObject({ guardMs });
    },
  );

  it.each([
    ["100ms", "374ms", "375ms"],
    ["50ms", "199ms", "200ms"],
    ["20ms", "109ms", "110ms"],
    ["500ms", "1699ms", "1700ms"],
  ])(
    "is late with keepalive %s and deadtime %s, and the warning names the shortest deadtime",
    (keepalive, deadtime, least) => {
      const { agent, problems, text, places } = lease({ keepalive, deadtime });
      expect(problems).toEqual(["warning deadtime.no-lease"]);
      expect(places).toEqual(["ha.cf:5"]);
      expect(text).toContain(
        `write \`deadtime ${least}\` or more, or \`addresses: { lease: off, guard: off }\``,
      );
      const deadMs = Number.parseInt(deadtime);
      expect(agent).toMatchObject({ guardMs: 2 * deadMs });
      const { guardMs } = lease({ keepalive, deadtime: least }).agent as { readonly guardMs: number };
      expect(guardMs).toBeLessThan(deadMs);
    },
  );

  it("can be switched off", () => {
    expect(lease({ systoleYaml: "addresses: { guard: off }\n" }).agent).toHaveProperty("guardMs", "off");
    expect(lease({ systoleYaml: "addresses: { guard: auto }\n" }).agent).toMatchObject({ guardMs: 2300 });
    expect(lease({ systoleYaml: "addresses: { guard: 2s }\n" }).text).toContain("write `auto` or `off`");
  });
});

describe("the drain of switchovers", () => {
  const drain = (text: string): ReturnType<typeof lease> =>
    lease({ systoleYaml: `addresses: { drain: ${text} }\n` });

  it("is the agent's default unless it is written", () => {
    expect(lease({ systoleYaml: "addresses: { guard: auto }\n" }).agent).not.toHaveProperty("drainMs");
    expect(drain("10s").agent).toMatchObject({ drainMs: 10_000 });
    expect(drain("0s").agent).toMatchObject({ drainMs: 0 });
  });

  it("is shorter than the time of a stop", () => {
    expect(drain("2m").text).toContain("write at most `50s`");
    expect(drain("10ms").text).toContain("write at least `1s`, or `0s`");
  });
});

describe("the lease of addresses", () => {
  it.each([
    ["500ms", "3", 1000],
    ["500ms", "2700ms", 1000],
    ["100ms", "2300ms", 1000],
    ["100ms", "4", 2000],
    ["1", "30", 27_000],
    ["2", "30", 26_000],
    ["1", "4200ms", 2000],
  ])("with keepalive %s and deadtime %s is %i ms", (keepalive, deadtime, leaseMs) => {
    const { agent, problems } = lease({ keepalive, deadtime });
    expect(problems).toEqual([]);
    expect(agent).toMatchObject({ leaseMs });
  });

  it.each([
    ["100ms", "1", "2300ms"],
    ["500ms", "2600ms", "2700ms"],
    ["1", "4100ms", "4200ms"],
  ])(
    "is not possible with keepalive %s and deadtime %s, which is reported if there is no guard either",
    (keepalive, deadtime, least) => {
      const systoleYaml = "addresses: { guard: off }\n";
      const { agent, problems, text, places } = lease({ keepalive, deadtime, systoleYaml });
      expect(problems).toEqual(["warning deadtime.no-lease"]);
      expect(places).toEqual(["ha.cf:5"]);
      expect(text).toContain(
        `write \`guard: auto\` below \`addresses\` in systole.yaml, or \`deadtime ${least}\` or more`,
      );
      expect(agent).toHaveProperty("leaseMs", "off");
      expect(lease({ keepalive, deadtime }).problems).toEqual([]);
    },
  );

  it("is not checked if the cluster has no addresses", () => {
    expect(lease({ deadtime: "300ms", keepalive: "100ms", haresources: "master nginx\n" }).problems).toEqual(
      [],
    );
  });

  it("can be switched off, or set to a shorter time than the longest possible one", () => {
    const off = lease({
      deadtime: "1",
      keepalive: "100ms",
      systoleYaml: "addresses: { lease: off, guard: off }\n",
    });
    expect(off).toMatchObject({ agent: { deadMs: 1000 }, problems: [] });
    expect(off.agent).toHaveProperty("leaseMs", "off");
    const written = lease({ deadtime: "10", systoleYaml: "addresses: { lease: 2s }\n" });
    expect(written).toMatchObject({ agent: { leaseMs: 2000, deadMs: 10_000 }, problems: [] });
    expect(lease({ systoleYaml: "addresses: { lease: auto }\n" })).toMatchObject({
      agent: { leaseMs: 1000 },
    });
  });

  it.each([
    ["2s", "3", /is too long for deadtime 3 s, because.*write `1s`, or `auto`/u],
    ["1500ms", "10", /the kernel counts whole seconds.*write `8s`, or `auto`/u],
    [
      "1s",
      "2",
      /is too long for deadtime 2 s, because.*write `off`, or in ha\.cf `deadtime 2700ms` or more/u,
    ],
  ])("refuses a lease of %s with deadtime %s", (written, deadtime, message) => {
    const { agent, problems, text, places } = lease({
      deadtime,
      systoleYaml: `addresses: { lease: ${written} }\n`,
    });
    expect(problems).toEqual(["error lease.does-not-fit"]);
    expect(places).toEqual(["systole.yaml:1"]);
    expect(text).toMatch(message);
    expect(agent).toBeUndefined();
  });

  it("refuses a lease shorter than twice keepalive", () => {
    const { text } = lease({
      keepalive: "1",
      deadtime: "30",
      systoleYaml: "addresses: { lease: 1s }\n",
    });
    expect(text).toMatch(/shorter than twice keepalive \(1 s\).*write `27s`/u);
  });

  it.each(["addresses: { lease: yes }", "addresses: { lease: 500ms }", "addresses: { lease: 2 }"])(
    "refuses `%s`",
    (systoleYaml) => {
      expect(lease({ systoleYaml }).text).toMatch(
        /`addresses\.lease` is .*write `auto`, `off`, or a time in whole seconds such as `2s`/u,
      );
    },
  );
});
