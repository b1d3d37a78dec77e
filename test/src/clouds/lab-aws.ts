// EC2 in a lab, whose machines are its instances: moto, behind a proxy that corrects it where it differs from the reference of EC2. moto lets two
// interfaces have one address, filters them only by their primary address, and makes the change of a trial run of a route.
import { execFileSync } from "node:child_process";
import { existsSync } from "node:fs";
import { Agent, request as httpRequest, type IncomingMessage } from "node:http";
import { join } from "node:path";
import { text } from "node:stream/consumers";
import { fileURLToPath } from "node:url";
import { EC2 } from "@aws-sdk/client-ec2";
import { API_URL, type LabCloud, METADATA_URL, type Provider } from "./lab-cloud.js";

const INSTALL = fileURLToPath(new URL("../../../scripts/conda-moto.mjs", import.meta.url));
const REGION = "eu-central-1";
/** In the subnet of the instances, of which the lab's network is a part; outside the VPC; and in a subnet of another zone. */
export const AWS_ADDRESSES = {
  elastic: "203.0.113.20",
  private: "10.10.181.50",
  routed: "192.168.200.1",
  otherZone: "10.10.8.50",
} as const;
/** The network follows the API so much later. */
const LAG_MS = 1500;

interface Machine {
  readonly node: string;
  readonly instance: string;
  readonly interface: string;
}

export class LabAws implements Provider {
  readonly init = [
    "--cloud",
    "aws",
    "--cloud-option",
    `endpoint=${API_URL}`,
    "--cloud-option",
    `metadata=${METADATA_URL}`,
  ];
  /** Actions for which the role has no right. */
  readonly forbidden = new Set<string>();
  /** Every action that has changed something. */
  readonly changes: string[] = [];
  readonly ec2: EC2;
  readonly machines: Machine[] = [];
  private readonly socketPath: string;

  private constructor(private readonly cloud: LabCloud) {
    this.socketPath = join(cloud.lab.directory, "moto.sock");
    // Node.js passes the options of an agent to each connection.
    const httpAgent = new Agent({ socketPath: this.socketPath } as never);
    const credentials = { accessKeyId: "lab", secretAccessKey: "lab" };
    this.ec2 = new EC2({
      region: REGION,
      endpoint: "http://localhost",
      credentials,
      requestHandler: { httpAgent },
    });
  }

  static async open(cloud: LabCloud): Promise<LabAws> {
    const [aws, { lab }] = [new LabAws(cloud), cloud];
    const moto = execFileSync(process.execPath, [INSTALL], { encoding: "utf8" }).trim();
    lab.gateway.spawn([moto, "-H", `unix://${aws.socketPath}`], "ignore", {
      MOTO_EC2_LOAD_DEFAULT_AMIS: "false",
    });
    await lab.until("moto to listen", () => existsSync(aws.socketPath));
    await aws.#build();
    return aws;
  }

  async api(request: Request): Promise<Response> {
    const body = (await request.text()).replace(
      /&(Filter\.\d+)\.Name=addresses\.private-ip-address&\1\.Value\.1=[\d.]+/,
      "",
    );
    const query = new URLSearchParams(body);
    const action = query.get("Action") ?? "";
    if (request.headers.get("x-amz-security-token") !== "of-the-role") return failure(401, "AuthFailure");
    if (this.forbidden.has(action)) return failure(403, "UnauthorizedOperation");
    if (query.get("DryRun") === "true" && action.endsWith("Route")) return failure(412, "DryRunOperation");
    if (query.get("AllowReassignment") === "true") await this.unassign(query.get("PrivateIpAddress.1") ?? "");
    const answer = await new Promise<IncomingMessage>((resolve, reject) => {
      const options = {
        socketPath: this.socketPath,
        method: "POST",
        headers: { ...Object.fromEntries(request.headers), "content-length": body.length },
      };
      httpRequest(options, resolve).on("error", reject).end(body);
    });
    if (answer.statusCode === 200 && !action.startsWith("Describe")) {
      this.changes.push(action);
      await this.follow();
    }
    return new Response(await text(answer), { status: answer.statusCode ?? 500 });
  }

  async metadata({ url, method, headers }: Request, node: string): Promise<string | undefined> {
    const path = new URL(url).pathname.replace("/latest/meta-data/", "");
    if (path === "/latest/api/token") return method === "PUT" ? "session" : undefined;
    if (headers.get("x-aws-ec2-metadata-token") !== "session") return undefined;
    const own = [this.cloud.lab.node(node).address, AWS_ADDRESSES.private];
    if (path.endsWith("/local-ipv4s"))
      return own.slice(0, this.cloud.holderOf(AWS_ADDRESSES.private) === node ? 2 : 1).join("\n");
    const Expiration = new Date(Date.now() + 3_600_000).toISOString();
    return {
      "instance-id": this.machines.find((one) => one.node === node)?.instance,
      "placement/region": REGION,
      "iam/security-credentials/": "nodes",
      "iam/security-credentials/nodes": JSON.stringify({
        AccessKeyId: "ASIALAB",
        SecretAccessKey: "lab",
        Token: "of-the-role",
        Expiration,
      }),
    }[path];
  }

  refusal(status: 429 | 503): Response {
    return failure(503, status === 429 ? "RequestLimitExceeded" : "Unavailable");
  }

  async #build(): Promise<void> {
    const { ec2 } = this;
    const { VpcId } = (await ec2.createVpc({ CidrBlock: "10.10.0.0/16" })).Vpc ?? {};
    const { SubnetId } =
      (await ec2.createSubnet({ VpcId, CidrBlock: "10.10.180.0/23", AvailabilityZone: `${REGION}a` }))
        .Subnet ?? {};
    await ec2.createSubnet({ VpcId, CidrBlock: "10.10.8.0/24", AvailabilityZone: `${REGION}b` });
    await ec2.createRouteTable({ VpcId });
    await ec2.allocateAddress({ Domain: "vpc", Address: AWS_ADDRESSES.elastic });
    for (const { name: node, address } of this.cloud.lab.nodes) {
      const request = {
        ImageId: "ami-12345678",
        MinCount: 1,
        MaxCount: 1,
        SubnetId,
        PrivateIpAddress: address,
      };
      const [{ InstanceId = "", NetworkInterfaces = [] } = {}] =
        (await ec2.runInstances(request)).Instances ?? [];
      this.machines.push({
        node,
        instance: InstanceId,
        interface: NetworkInterfaces[0]?.NetworkInterfaceId ?? "",
      });
    }
  }

  private async unassign(address: string): Promise<void> {
    for (const { interface: NetworkInterfaceId } of this.machines)
      await this.ec2.unassignPrivateIpAddresses({ NetworkInterfaceId, PrivateIpAddresses: [address] });
  }

  /** Makes the lab what the API says. */
  private async follow(): Promise<void> {
    const { ec2, cloud, machines } = this;
    const nodeOf = (id: string | undefined): string | undefined =>
      machines.find((one) => [one.instance, one.interface].includes(id ?? ""))?.node;
    const { Addresses = [] } = await ec2.describeAddresses();
    const { NetworkInterfaces = [] } = await ec2.describeNetworkInterfaces();
    const { RouteTables = [] } = await ec2.describeRouteTables();
    const { Reservations = [] } = await ec2.describeInstances();
    const routes = RouteTables.flatMap(({ Routes = [] }) =>
      Routes.filter((one) => one.DestinationCidrBlock === `${AWS_ADDRESSES.routed}/32`),
    );
    const accepting = NetworkInterfaces.find(
      (one) => one.NetworkInterfaceId === routes[0]?.NetworkInterfaceId && !one.SourceDestCheck,
    );
    const having = NetworkInterfaces.find(({ PrivateIpAddresses = [] }) =>
      PrivateIpAddresses.some((one) => one.PrivateIpAddress === AWS_ADDRESSES.private),
    );
    for (const { InstanceId, State } of Reservations.flatMap(({ Instances = [] }) => Instances)) {
      const node = nodeOf(InstanceId) ?? "";
      if (State?.Name === "stopped" && !cloud.lab.power.isOff(node)) await cloud.lab.power.switchOff(node);
    }
    setTimeout(() => {
      cloud.route(AWS_ADDRESSES.elastic, nodeOf(Addresses[0]?.InstanceId));
      cloud.route(AWS_ADDRESSES.private, nodeOf(having?.NetworkInterfaceId));
      cloud.route(AWS_ADDRESSES.routed, nodeOf(accepting?.NetworkInterfaceId));
    }, LAG_MS);
  }
}

function failure(status: number, code: string): Response {
  const error = `<Error><Code>${code}</Code><Message>as the test has asked</Message></Error>`;
  return new Response(`<Response><Errors>${error}</Errors></Response>`, { status });
}
