// Compares output and exit codes with those of Debian's pacemaker-cli-utils, which work on the CIB that these programs print.
import { existsSync } from "node:fs";
import { mkdtemp, rm, writeFile } from "node:fs/promises";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { afterAll, beforeAll, describe, expect, it } from "vitest";
import { constraint, shell, type ShellResult, TestCluster } from "./testing/test-cluster.js";
import { parseXml, printXml, select, xml, type Xml } from "./xml.js";

const hasPacemaker = existsSync("/usr/sbin/crm_attribute") || process.env["CI"] === "true";

/** The last operation of each resource on each node, from which Pacemaker concludes where it runs. */
const HISTORY: Readonly<Record<string, readonly (readonly [id: string, operation: string])[]>> = {
  alpha: [["db", "promote"]],
  bravo: [
    ["db", "start"],
    ["web", "start"],
  ],
};

function withHistory(element: Xml, cib: Xml): Xml {
  if (element.tag !== "node_state")
    return { ...element, children: element.children.map((child) => withHistory(child, cib)) };
  const resources = (HISTORY[element.attributes["uname"] ?? ""] ?? []).map(([id, operation]) => {
    const result = { "call-id": 2, "rc-code": 0, "op-status": 0, interval: 0, "transition-key": "1:1:0:x" };
    const [primitive] = select(cib, `//primitive[@id='${id}']`);
    return xml("lrm_resource", primitive?.attributes, [
      xml("lrm_rsc_op", { id: `${id}_last_0`, operation, ...result }),
    ]);
  });
  return {
    ...element,
    children: [...element.children, xml("lrm", {}, [xml("lrm_resources", {}, resources)])],
  };
}

describe.runIf(hasPacemaker)("beside Pacemaker's own programs", () => {
  const ours = new TestCluster();
  let directory: string;
  const theirs = (line: string): Promise<ShellResult> =>
    shell(line, { CIB_file: join(directory, "cib.xml") });

  beforeAll(async () => {
    directory = await mkdtemp(join(tmpdir(), "systole-cib-"));
    await ours.run("crm_attribute -l reboot -n seen -v 'a <b>'; crm_attribute -N bravo -n kept -v 2");
    await ours.run(`cibadmin -C -o constraints -X '${constraint("fence", "alpha")}'`);
    const cib = parseXml((await ours.run("cibadmin -Q")).stdout);
    await writeFile(join(directory, "cib.xml"), printXml(withHistory(cib, cib)));
  });
  afterAll(() => rm(directory, { recursive: true }));

  it.each([
    "crm_attribute -N alpha -l reboot -n seen -G",
    "crm_attribute -N ALPHA -t status --name=seen --quiet",
    "crm_attribute -N alpha -l forever -n seen -G",
    "crm_attribute -N bravo -n kept",
    "crm_attribute -N bravo -l reboot -n none -G -q -d usual",
    "crm_attribute -N nobody -n kept -G",
    "crm_attribute -N bravo -l reboot -n none -D",
    "crm_attribute -N bravo -l reboot -n x -v -INFINITY; crm_attribute -N bravo -l reboot -n x",
    "crm_attribute -N bravo -l forever -n x --update=; crm_attribute -N bravo -l forever -n x",
    "crm_attribute -N bravo -l forever -n x -D -q; crm_attribute -N bravo -l forever -n x",
    "crm_attribute --type crm_config -n info -s set -v 'a|b' -q; crm_attribute --type crm_config -n info --query",
    "crm_attribute -n stonith-enabled",
    "crm_attribute -p -N alpha -v 5; crm_master -N alpha -l reboot -G",
    "crm_master -N bravo --lifetime forever --update 7; crm_attribute -N bravo -n master-db -Q",
    "crm_resource -r db --locate | sort",
    "crm_resource -r web --locate -Q",
    "crm_resource -r idle --locate",
    "crm_resource -r nothing --locate",
    "crm_resource --resource db --meta --get-parameter notify",
    "crm_resource -r db -g drbd_resource",
    "crm_resource -Q -r web -z -g cpu",
    "crm_failcount -r db -N alpha -G",
    `cibadmin -Q --xpath "//node_state[@crmd='online']//nvpair[@name='seen']"`,
    `cibadmin -Q --xpath "/cib/configuration/nodes/node/instance_attributes/nvpair[starts-with(@name,'ke')]"`,
    "cibadmin -Q --xpath //expression; cibadmin -Q --xpath //primitive",
    "cibadmin -Q --xpath //nothing",
    "cibadmin -Q -o constraints",
    "pacemakerd -$ | grep -c '^Pacemaker 2\\.'",
  ])("%s", async (line) => {
    const [{ stdout, exitCode }, real] = await Promise.all([ours.run(line), theirs(line)]);
    expect({ stdout, exitCode }).toEqual({ stdout: real.stdout, exitCode: real.exitCode });
  });

  it.each(["crm_mon -1 --output-as=xml", "crm_mon -1X"])(
    "%s prints only elements that Pacemaker prints, with their attributes in the same order",
    async (line) => {
      const [own, real] = await Promise.all([ours.run(line), theirs(`${line} --inactive`)]);
      // Pacemaker names a ban after its rule, and counts the options.
      const lines = own.stdout
        .replaceAll('ban id="fence"', 'ban id="fence-rule"')
        .replace(/ request="[^"]*"/, "");
      const unmatched = lines.split("\n").filter((one) => {
        const parts = one
          .trim()
          .replace(/\/?>$/, "")
          .replaceAll(/[.*+?()[\]|]/g, "\\$&")
          .split(/ (?=[\w-]+=")/);
        return !new RegExp(parts.join("( .*)? ")).test(real.stdout);
      });
      expect(unmatched).toEqual([]);
      const roles = (text: string) =>
        [...text.matchAll(/<resource id="(\w+)".* role="(\w+)"/g)]
          .map(([, id, role]) => `${id} ${role}`)
          .toSorted();
      expect(roles(own.stdout)).toEqual(roles(real.stdout));
    },
  );
});
