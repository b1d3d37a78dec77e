// The container image, built and run by the commands of docs/recipes/container.md. Each container has the network of a machine whose nginx always runs.
// @module-tag soak
import { afterAll, beforeAll, expect, it } from "vitest";
import { documented } from "../lab-kit/page-steps.js";
import type { CommandResult } from "../lab-kit/host.js";
import { builtPackage } from "../lab/linux-package.js";
import { waitFor } from "../lab-kit/wait.js";
import { CACHE, Site, type Machine } from "./site.js";
import { Visitors, writePages } from "./visitors.js";
import { ADDRESS } from "./web-cluster.js";

const PAGE = "docs/recipes/container.md";
/** podman keeps everything in the site. The base image is the lab's Debian, whose cache has what the build installs. */
const PREPARE = `mkdir -p /run/podman && cd /run/podman
for directory in /var/lib/containers /var/tmp /dev/shm; do mkdir -p $directory && mount -t tmpfs none $directory; done
printf '[containers]\\ncgroups="disabled"\\nnetns="host"\\ndefault_ulimits=[]\\n[engine]\\nruntime="crun"\\nevents_logger="none"\\ncgroup_manager="cgroupfs"\\n' > containers.conf
(umask 077; echo a-long-random-key-for-this-test > systole.key)`;
const COMMAND_MS = 240_000;

let site: Site;
let alpha: Machine;
let bravo: Machine;
let visitors: Visitors;

function shell(script: string, enter: readonly string[] = []): Promise<CommandResult> {
  const settings = ["CONTAINERS_CONF=/run/podman/containers.conf", "BUILDAH_ISOLATION=chroot"];
  return site.host.run(
    [...enter, "env", "-C", "/run/podman", ...settings, "sh", "-ec", script],
    "",
    COMMAND_MS,
  );
}

async function must(script: string, enter?: readonly string[]): Promise<string> {
  const { code, stdout, stderr } = await shell(script, enter);
  if (code !== 0) throw new Error(`${script}: exit ${code}\n${stdout}${stderr}`);
  return stdout.trim();
}

/** All containers share one podman, so each is named after its host, like its volume. */
async function runContainer({ name }: Machine, options = ""): Promise<void> {
  const command = documented(PAGE, "run")
    .replace("--name systole --restart always", `--name ${name} --replace`)
    .replace(/systole$/, `${options} systole`)
    .replace("systole:/var", `${name}:/var`)
    .replace("/etc/systole.key", "/run/podman/systole.key");
  await must(`hostname ${name}\n${command}`, ["nsenter", `--net=/run/netns/${name}`, "unshare", "--uts"]);
  const answers = async (): Promise<boolean> =>
    (await shell(`podman exec ${name} systole status`)).code === 0;
  await waitFor(`the daemon in ${name}`, answers, { timeoutMs: 60_000, everyMs: 500 });
}

const holds = async (machine: Machine): Promise<boolean> =>
  (await machine.must("ip address show dev eth0")).includes(`${ADDRESS}/`);

beforeAll(async () => {
  const archive = builtPackage("archive");
  site = await Site.open(12);
  [alpha, bravo] = await Promise.all([site.boot("alpha"), site.boot("bravo")]);
  for (const machine of [alpha, bravo]) await machine.install("nginx").then(() => writePages(machine));
  await site.host.must(["sh", "-ec", PREPARE]);
  await must(`tar -C '${CACHE}/base' -c . | podman import - docker.io/library/debian:12-slim`);
  await must(documented(PAGE, "build").replace(/systole-\S+\.tar\.gz/, archive));
  await Promise.all([runContainer(alpha), runContainer(bravo)]);
  visitors = new Visitors(site, ADDRESS);
  await visitors.servedBy("alpha");
});

afterAll(() => site.close());

it("names the variable that is missing or wrong", async () => {
  expect(await shell("podman run --rm systole")).toMatchObject({
    code: 6,
    stderr: expect.stringContaining("set SYSTOLE_NODES"),
  });
  const variables = "-e SYSTOLE_NODES=site=192.0.2.100 -e SYSTOLE_ADDRESSES=none -e SYSTOLE_KEY=key";
  expect(await shell(`podman run --rm ${variables} systole`)).toMatchObject({
    code: 6,
    stderr: expect.stringContaining("--address none"),
  });
});

it("loses nothing when one container after the other is replaced by one with a further address", async () => {
  const visit = await visitors.during(async () => {
    for (const machine of [alpha, bravo]) {
      expect(await must(`podman stop ${machine.name} >/dev/null && podman wait ${machine.name}`)).toBe("0");
      await runContainer(machine, `--env SYSTOLE_ADDRESSES="${ADDRESS}/24 192.0.2.11/24"`);
      await expect.poll(() => must(`podman logs ${machine.name} 2>&1`)).toContain("reason=joined");
    }
  });
  expect(visit).toEqual({ lost: [], servers: ["alpha", "bravo"] });
  expect(await alpha.must("ip address show dev eth0")).toContain("192.0.2.11/");
});

it("prefers a mounted configuration to its variables", async () => {
  await must("podman cp alpha:/etc/ha.d ha.d && podman stop alpha");
  await must("sed -i 's/^preset: .*/&\\ntimings: { warntime: 2345ms }/' ha.d/systole.yaml");
  await runContainer(alpha, "--volume /run/podman/ha.d:/etc/ha.d");
  expect(await must("podman exec alpha systole config show")).toContain("2345");
});

it("has lost the address before the other node takes over, when it is killed", async () => {
  await must("podman exec alpha systole move web alpha");
  await visitors.servedBy("alpha");
  await must("podman kill alpha");
  await visitors.servedBy("bravo");
  expect(await holds(alpha)).toBe(false);
});

it("removes the address and ends when its daemon dies", async () => {
  expect(await holds(bravo)).toBe(true);
  // The command may end with the container.
  await shell("podman exec bravo sh -c 'kill -KILL $(cat /proc/1/task/1/children)'");
  expect(await must("podman wait bravo")).toBe("137");
  expect(await holds(bravo)).toBe(false);
});
