// Finds out what an address is at AWS: an Elastic IP, an address in a subnet of the instance, or one outside its VPC.
import type { InstanceNetworkInterface, RouteTable } from "@aws-sdk/client-ec2";
import { CloudError, type CloudProposal } from "@systole/sdk";
import { type Assignment, isInNetwork } from "@systole/sdk/cloud";
import type { Ec2Api } from "./api.js";
import { ElasticIp } from "./elastic-ip.js";
import { PrivateAddress } from "./private-address.js";
import { RoutedAddress, routeTo } from "./routed-address.js";

const PRIVATE_RANGES = ["10.0.0.0/8", "172.16.0.0/12", "192.168.0.0/16", "100.64.0.0/10", "198.18.0.0/15"];

type Kind = { readonly interfaces: readonly InstanceNetworkInterface[] } & (
  | { readonly name: "elastic"; readonly allocation: string }
  | { readonly name: "private"; readonly on: InstanceNetworkInterface }
  | { readonly name: "routed"; readonly tables: readonly RouteTable[] }
);

export class Addresses {
  constructor(
    private readonly api: Ec2Api,
    private readonly routeTables: readonly string[] | undefined,
    /** Resolves when the interface with this hardware address has got the address. Absent: only the instance itself could tell. */
    private readonly arrived?: (address: string, mac: string, signal: AbortSignal) => Promise<void>,
  ) {}

  readonly find = async (address: string, instance: string, signal: AbortSignal): Promise<Assignment> => {
    const { api } = this;
    const kind = await this.#kindOf(address, instance, signal);
    const { NetworkInterfaceId: id = "", PrivateIpAddress = "" } = kind.interfaces[0] ?? {};
    if (kind.name === "elastic")
      return new ElasticIp(api, kind.allocation, {
        id,
        address: PrivateIpAddress,
        isOnly: kind.interfaces.length === 1,
      });
    if (kind.name === "private") {
      const { NetworkInterfaceId = "", SubnetId = "", MacAddress = "" } = kind.on;
      const Filters = [
        { Name: "subnet-id", Values: [SubnetId] },
        { Name: "addresses.private-ip-address", Values: [address] },
      ];
      const arrived = async (waits: AbortSignal): Promise<void> => this.arrived?.(address, MacAddress, waits);
      const interfaces = new Map([[instance, NetworkInterfaceId]]);
      return new PrivateAddress({ api, address, interfaces, among: { Filters }, arrived });
    }
    const tables = this.routeTables ?? idsOf(kind.tables.filter((table) => routeTo(address, table)));
    if (tables.length > 0) return new RoutedAddress(api, address, tables, { instance, id });
    throw refusal(
      `${address} is outside the VPC, and no route leads to it; name the tables that should have one in \`routeTables\``,
    );
  };

  /** An address that no table has yet goes into all tables of the VPC, except those of gateways. */
  async propose(
    addresses: readonly string[],
    instance: string,
    signal: AbortSignal,
  ): Promise<Omit<CloudProposal, "secrets">> {
    const notes: string[] = [];
    let { routeTables } = this;
    for (const address of addresses) {
      const kind = await this.#kindOf(address, instance, signal);
      if (kind.name === "elastic")
        notes.push(
          `${address} is an Elastic IP. It replaces the public address of the instance that serves, which ends connections to that address.`,
        );
      if (kind.name !== "routed") continue;
      const having = kind.tables.filter((table) => routeTo(address, table));
      const ofSubnets = kind.tables.filter(
        ({ Associations = [] }) => !Associations.some(({ GatewayId }) => GatewayId),
      );
      routeTables ??= idsOf(having.length > 0 ? having : ofSubnets);
      notes.push(
        `${address} is outside the VPC. Systole keeps a route to it in ${routeTables.join(", ")}, and turns off the source/destination check of an instance that serves.`,
      );
    }
    return { settings: routeTables === undefined ? {} : { routeTables }, notes };
  }

  async #kindOf(address: string, instance: string, signal: AbortSignal): Promise<Kind> {
    const { api } = this;
    if (address.includes(":"))
      throw refusal(`${address} cannot be moved, because at AWS Systole moves only IPv4 addresses`);
    const { VpcId = "", NetworkInterfaces = [] } = await api.instance(instance, signal);
    const interfaces = NetworkInterfaces.toSorted(
      (one, other) => (one.Attachment?.DeviceIndex ?? 0) - (other.Attachment?.DeviceIndex ?? 0),
    );
    const isPrivate = PRIVATE_RANGES.some((range) => isInNetwork(address, range));
    if (!isPrivate) {
      const request = { Filters: [{ Name: "public-ip", Values: [address] }] };
      const allocation = (await api.call("describeAddresses", request, signal)).Addresses?.[0]?.AllocationId;
      if (allocation !== undefined) return { name: "elastic", allocation, interfaces };
    }
    const inVpc = { Filters: [{ Name: "vpc-id", Values: [VpcId] }] };
    const { Subnets = [] } = await api.call("describeSubnets", inVpc, signal);
    const subnet = Subnets.find(({ CidrBlock = "" }) => isInNetwork(address, CidrBlock));
    const on = subnet && interfaces.find(({ SubnetId }) => SubnetId === subnet.SubnetId);
    if (on !== undefined) return { name: "private", on, interfaces };
    const { RouteTables: tables = [] } =
      subnet === undefined ? await api.call("describeRouteTables", inVpc, signal) : {};
    const ranges = tables.flatMap(({ Routes = [] }) =>
      Routes.filter(({ GatewayId }) => GatewayId === "local"),
    );
    if (
      subnet !== undefined ||
      ranges.some(({ DestinationCidrBlock: range }) => range && isInNetwork(address, range))
    )
      throw refusal(
        `${address} is in the VPC, but in no subnet of ${instance}, and such an address cannot leave its subnet; for nodes in several zones, choose a private address outside the range of the VPC`,
      );
    if (isPrivate || tables.some((table) => routeTo(address, table)))
      return { name: "routed", tables, interfaces };
    throw refusal(
      `${address} is not an Elastic IP of this account and region; allocate one, or choose a private address`,
    );
  }
}

function idsOf(tables: readonly RouteTable[]): readonly string[] {
  return tables.flatMap(({ RouteTableId }) => RouteTableId ?? []);
}

function refusal(reason: string): CloudError {
  return new CloudError("refused", reason);
}
