// docs/recipes/kubernetes-api.md. The machines cannot run containers, so kubeadm only writes its files, and systemd runs etcd and the API servers.
// @module-tag soak
import { existsSync } from "node:fs";
import { afterAll, beforeAll, describe, expect, it } from "vitest";
import { parse } from "yaml";
import { bootThree, explainFailures, Guide, type Three } from "./guide.js";
import { CACHE, type Machine, Site } from "./site.js";
import { healthy } from "./web-cluster.js";

const PROGRAMS = `${CACHE}/../systole-kubernetes/bin`;
const KUBECTL = "kubectl --kubeconfig /etc/kubernetes/super-admin.conf --request-timeout 5s";
/** What `kubeadm join` fetches from the first node. */
const SHARED = "/etc/kubernetes/pki/{ca.*,sa.*,front-proxy-ca.*,etcd/ca.*}";
const PATIENCE = { timeout: 180_000, interval: 1000 } as const;

/** Runs the phases of the guide's `kubeadm init` that write files, each with the options that it takes. */
async function writeFiles(machine: Machine, init: string): Promise<void> {
  const options = init
    .replace(/^kubeadm init|--upload-certs/g, "")
    .replace(/192\.0\.2\.1\b/, machine.address);
  for (const phase of ["certs all", "kubeconfig all", "control-plane apiserver"])
    await machine.must(
      `kubeadm init phase ${phase} ${options} --kubernetes-version $(kubeadm version -o short)`,
    );
}

async function startServers(machine: Machine, all: Three): Promise<void> {
  const peer = ({ address }: Machine): string => `http://${address}:2380`;
  const pki = "/etc/kubernetes/pki/etcd";
  await machine.must(`systemd-run --unit member etcd --name ${machine.name} --data-dir /root/etcd \
    --listen-peer-urls ${peer(machine)} --initial-advertise-peer-urls ${peer(machine)} \
    --initial-cluster ${all.map((one) => `${one.name}=${peer(one)}`).join(",")} \
    --listen-client-urls https://127.0.0.1:2379 --advertise-client-urls https://127.0.0.1:2379 \
    --cert-file ${pki}/server.crt --key-file ${pki}/server.key`);
  const { spec } = parse(await machine.must("cat /etc/kubernetes/manifests/kube-apiserver.yaml"));
  await machine.must(`systemd-run --unit api -p Restart=always ${spec.containers[0].command.join(" ")}`);
}

describe.runIf(existsSync(PROGRAMS))("three control-plane nodes", () => {
  let site: Site;
  let all: Three;
  let guide: Guide;

  /** The states of the API servers, as the HAProxy of a machine sees them. */
  async function serversOf(machine: Machine): Promise<string> {
    const ask = `perl -MIO::Socket::UNIX -e '$s = IO::Socket::UNIX->new("/run/haproxy/admin.sock"); print $s "show stat\\n"; print <$s>'`;
    return machine.must(`${ask} | grep -E '^kubernetes,[a-z]' | cut -d , -f 18 | xargs`);
  }

  async function expectAnswer(): Promise<void> {
    const ask = async (): Promise<string> =>
      (await all[2].run(`${KUBECTL} get namespace shop -o name`)).stdout;
    await expect.poll(ask, PATIENCE).toBe("namespace/shop\n");
  }

  beforeAll(async () => {
    site = await Site.open();
    all = await bootThree(site);
    guide = new Guide("recipes/kubernetes-api.md", all);
    await guide.type("install");
    await Promise.all(
      all.map(async (machine) => {
        await machine.must("systemctl mask etcd");
        await machine.install("etcd-server");
        for (const name of ["kubeadm", "kubectl", "kube-apiserver"])
          await machine.must(`mv ${await machine.receive(`${PROGRAMS}/${name}`)} /usr/local/bin`);
      }),
    );
  });
  afterAll(() => site.close());
  explainFailures(() => all);

  it("have the address before any API server, and use each server that becomes ready", async () => {
    const [alpha, ...others] = all;
    await alpha.must("cat >> /etc/haproxy/haproxy.cfg", `${guide.block("haproxy.cfg")}\n`);
    await guide.type("cluster");
    await Promise.all(all.map(healthy));
    await expect.poll(() => serversOf(alpha), PATIENCE).toBe("DOWN DOWN DOWN");

    await writeFiles(alpha, guide.block("kubeadm"));
    for (const machine of others) {
      await machine.must("base64 -d | tar -xP", await alpha.must(`tar -cP ${SHARED} | base64`));
      await writeFiles(machine, guide.block("kubeadm"));
    }
    await Promise.all(all.map((machine) => startServers(machine, all)));
    await expect.poll(() => serversOf(alpha), PATIENCE).toBe("UP UP UP");
    await alpha.must(`${KUBECTL} create namespace shop`);
    expect(await guide.type("try")).toBe("ok");
  });

  it("answer while the API server of the serving node is stopped, and when that machine is lost", async () => {
    const [, bravo, charlie] = all;
    await bravo.must("systemctl kill --signal STOP api");
    await expect.poll(() => serversOf(bravo), PATIENCE).toBe("UP DOWN UP");
    for (let count = 0; count < 6; count++) await charlie.must(`${KUBECTL} get namespace shop`);
    await bravo.cutPower();
    await expectAnswer();
  });
});
