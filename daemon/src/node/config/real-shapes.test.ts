// Tests files of heartbeat as operators write them: forms from documentation, forums and packages.
import { basename } from "node:path";
import { describe, expect, it } from "vitest";
import { machine } from "../../testkit/real-machine.js";
import { REAL_SHAPES, type RealShape } from "../../testkit/real-shapes.js";
import { makeHaDirectory, seedMachine } from "../../testkit/seed-files.js";
import { loadConfig } from "../../testkit/load-config.js";

function load({ haCf, haResources, authKeys = "auth 1\n1 sha1 our-own-key\n", node = "web1" }: RealShape) {
  const files = { "ha.cf": haCf, haresources: haResources, authkeys: authKeys };
  const made = makeHaDirectory(files);
  const facts = seedMachine({
    hostname: () => node,
    interfaceExists: () => true,
    isExecutableFile: (path) => !path.includes("absent") && !/IPaddr|IPv6addr/.test(basename(path)),
    // The clusters ran heartbeat before.
    namesIn: (directory) => (directory === "/var/lib/heartbeat" ? ["hb_generation"] : []),
    accountExists: (_kind, name) => name !== "cluster-ghost",
  });
  return loadConfig(machine, { haDirectory: made.path, facts });
}

describe("files of heartbeat as operators write them", () => {
  it.each(REAL_SHAPES)("give the expected problems: $shape", (shape) => {
    const { problems, model } = load(shape);
    const found = problems.map(
      ({ file, line, severity, code }) => `${basename(file)} ${line} ${severity} ${code}`,
    );
    expect(found).toEqual(shape.findings);
    expect(model !== undefined).toBe(!shape.findings.some((finding) => finding.includes(" error ")));
  });

  it("are refused with a message that says what to do", () => {
    const messages = REAL_SHAPES.flatMap((shape) => load(shape).problems)
      .filter(({ severity }) => severity === "error")
      .map(({ message }) => message);
    expect(messages.length).toBeGreaterThan(10);
    expect(
      messages.filter((message) => !/write|delete|did you mean|install|type|begin|join|add/.test(message)),
    ).toEqual([]);
  });

  it("can have comments in Latin-1", () => {
    const made = makeHaDirectory();
    made.write(
      "ha.cf",
      Buffer.from("# für Müller\nbcast eth0 # dr\u00fcben\nauto_failback on\nnode web1 web2\n", "latin1"),
    );
    made.write("haresources", "web1 192.0.2.10\n");
    const facts = seedMachine({ hostname: () => "web1" });
    expect(loadConfig(machine, { haDirectory: made.path, facts }).problems).toEqual([]);
  });
});
