// Calls the API of EC2 with the official client, which repeats a call after a temporary error, and switches instances on and off.
import { EC2, type EC2ClientConfig, type Instance } from "@aws-sdk/client-ec2";
import { advised, CloudError, type CloudFailure, errnoOf, errorText, timeLimit } from "@systole/sdk";
import type { Power, PowerSwitch } from "@systole/sdk/cloud";
import { httpFetch } from "@systole/sdk/http";
import * as v from "valibot";

export const API_SETTINGS = {
  /** Default: that of the region. */
  endpoint: v.optional(v.pipe(v.string(), v.url())),
  /** The tables in which the route to an address outside the VPC is kept. Default: those that have it. */
  routeTables: v.optional(v.array(v.pipe(v.string(), v.startsWith("rtb-")))),
  /** Pause between two requests for the state of an instance. */
  lookEveryMs: v.optional(v.pipe(v.number(), v.minValue(10)), 1000),
};

type Method = keyof EC2 &
  (
    | `describe${"Addresses" | "Instances" | "NetworkInterfaces" | "RouteTables" | "Subnets"}`
    | `describe${"InstanceAttribute" | "InstanceTypes" | "SpotInstanceRequests"}`
    | `${"associate" | "disassociate"}Address`
    | `${"assign" | "unassign"}PrivateIpAddresses`
    | `${"create" | "replace"}Route`
    | `${"start" | "stop"}Instances`
    | "modifyNetworkInterfaceAttribute"
  );
/** The last overload of each method has a callback. */
type Input<Name extends Method> = Parameters<EC2[Name]>[0];
type Output<Name extends Method> = NonNullable<Parameters<Parameters<EC2[Name]>[2]>[1]>;

const ATTEMPT_MS = 10_000;
/** Errors of EC2 and of the network after which nothing was changed, and which pass. */
const NOT_NOW =
  /^(?:RequestLimitExceeded|Throttling\w*|(?:Service)?Unavailable|IncorrectInstanceState|RequestExpired|ExpiredToken|ECONNREFUSED|ENOTFOUND|EAI_AGAIN|E(?:NET|HOST)UNREACH)$/;

/** An error with the code of EC2, such as `InvalidAssociationID.NotFound`. */
export class Ec2Error extends CloudError {
  constructor(
    failure: CloudFailure,
    message: string,
    readonly code: string,
  ) {
    super(failure, message);
  }
}

export function codeOf(error: unknown): string | undefined {
  return error instanceof Ec2Error ? error.code : undefined;
}

export class Ec2Api implements PowerSwitch {
  readonly #client: EC2;

  constructor({
    endpoint,
    ...config
  }: Pick<EC2ClientConfig, "region" | "credentials"> & { readonly endpoint?: string | undefined }) {
    // The mode `auto` would ask the metadata service at its usual address.
    this.#client = new EC2({
      ...config,
      ...(endpoint && { endpoint }),
      requestHandler: { handle: send },
      defaultsMode: "legacy",
    });
  }

  /** Rejects with a `CloudError`. */
  async call<Name extends Method>(
    name: Name,
    input: Input<Name>,
    abortSignal: AbortSignal,
  ): Promise<Output<Name>> {
    const method = this.#client[name] as (input: unknown, options: object) => Promise<Output<Name>>;
    try {
      return await method.call(this.#client, input, { abortSignal });
    } catch (error) {
      throw error instanceof CloudError ? error : explained(error, name);
    }
  }

  /** Rejects if the right for the call is missing. Other refusals of a trial run say little about the real one. */
  async dryRun<Name extends Method>(name: Name, input: Input<Name>, signal: AbortSignal): Promise<void> {
    await this.call(name, { ...input, DryRun: true }, signal).catch((error: unknown) => {
      if (
        CloudError.failureOf(error) === "refused" &&
        !/^(?:UnauthorizedOperation|AuthFailure)$/.test(codeOf(error) ?? "")
      )
        return;
      throw error;
    });
  }

  async instance(id: string, signal: AbortSignal): Promise<Instance> {
    const { Reservations = [] } = await this.call("describeInstances", { InstanceIds: [id] }, signal);
    return Reservations[0]?.Instances?.[0] ?? {};
  }

  /** `off` does not wait for the operating system to shut down. */
  async setPower(id: string, power: "on" | "off", signal: AbortSignal): Promise<Power> {
    if (power === "on") {
      const { StartingInstances = [] } = await this.call("startInstances", { InstanceIds: [id] }, signal);
      return powerOf(StartingInstances[0]?.CurrentState?.Name);
    }
    try {
      const { StoppingInstances: [change] = [] } = await this.call("stopInstances", forcedStop(id), signal);
      return powerOf(change?.PreviousState?.Name) === "off" ? "off" : powerOf(change?.CurrentState?.Name);
    } catch (error) {
      // An instance that was terminated cannot be stopped, and never runs again.
      const isRefused = codeOf(error) === "IncorrectInstanceState";
      if (!isRefused) throw error;
      return (await this.instance(id, signal)).State?.Name === "terminated" ? "off" : "changing";
    }
  }

  async getPower(id: string, signal: AbortSignal): Promise<Power> {
    return powerOf((await this.instance(id, signal)).State?.Name);
  }

  /** A trial run checks only the right. */
  async testPower(id: string, signal: AbortSignal): Promise<void> {
    await this.dryRun("stopInstances", forcedStop(id), signal);
    const obstacle = await this.#obstacleToStop(id, signal);
    if (obstacle !== undefined)
      throw new CloudError("refused", `${id} cannot be stopped, because ${obstacle}`);
  }

  isNotFound(error: unknown): boolean {
    return codeOf(error) === "InvalidInstanceID.NotFound";
  }

  /** For a question that only a test asks. Undefined: the IAM policy does not allow it. */
  askIfAllowed<Name extends Method>(
    name: Name,
    input: Input<Name>,
    signal: AbortSignal,
  ): Promise<Output<Name> | undefined> {
    return this.call(name, input, signal).catch((error: unknown) =>
      CloudError.failureOf(error) === "refused" ? undefined : Promise.reject(error),
    );
  }

  async #obstacleToStop(id: string, signal: AbortSignal): Promise<string | undefined> {
    const { State, RootDeviceType, SpotInstanceRequestId: request } = await this.instance(id, signal);
    if (powerOf(State?.Name) === "off") return undefined;
    if (RootDeviceType === "instance-store")
      return "its root volume is an instance store; use an image with a root volume on EBS";
    const spot = request
      ? await this.askIfAllowed("describeSpotInstanceRequests", { SpotInstanceRequestIds: [request] }, signal)
      : undefined;
    if (spot?.SpotInstanceRequests?.[0]?.Type === "one-time")
      return "it comes from a one-time Spot request; use a persistent request";
    const attribute = await this.askIfAllowed(
      "describeInstanceAttribute",
      { InstanceId: id, Attribute: "disableApiStop" },
      signal,
    );
    return attribute?.DisableApiStop?.Value === true
      ? `it has stop protection; run ${advised`aws ec2 modify-instance-attribute --instance-id ${id} --no-disable-api-stop`}`
      : undefined;
  }
}

/** A request as the official client has signed it. Those to EC2 have no query. */
interface SignedRequest {
  readonly protocol: string;
  readonly hostname: string;
  readonly port?: number;
  readonly path: string;
  readonly method: string;
  readonly headers: Record<string, string>;
  readonly body: string;
}

/** After a timeout, the official client would try its other idle connections, which a gateway has probably dropped too. */
async function send(
  { protocol, hostname, port, path, method, headers, body }: SignedRequest,
  { abortSignal }: { readonly abortSignal: AbortSignal },
): Promise<{ readonly response: object }> {
  const url = `${protocol}//${hostname}${port === undefined ? "" : `:${port}`}${path}`;
  const answer = await httpFetch(url, { method, headers, body, signal: timeLimit(ATTEMPT_MS, abortSignal) });
  return {
    response: {
      statusCode: answer.status,
      headers: Object.fromEntries(answer.headers),
      body: await answer.bytes(),
    },
  };
}

function forcedStop(id: string): Input<"stopInstances"> {
  return { InstanceIds: [id], Force: true, SkipOsShutdown: true };
}

function powerOf(state: string | undefined): Power {
  if (state === "stopped" || state === "terminated") return "off";
  return state === "running" ? "on" : "changing";
}

function explained(error: unknown, method: Method): Ec2Error {
  const action = method.replace(/^./, (first) => first.toUpperCase());
  const { name = "", $metadata } = error as { name?: string; $metadata?: { httpStatusCode?: number } };
  const code = errnoOf(error) ?? name;
  if (code === "UnauthorizedOperation")
    return new Ec2Error(
      "refused",
      `the role lacks the right ec2:${action}; add it to the role's policy`,
      code,
    );
  const status = $metadata?.httpStatusCode;
  const isPassing = NOT_NOW.test(code) || status === 429 || status === 503;
  const isRefusal = !isPassing && status !== undefined && status < 500;
  const failure = isRefusal
    ? "refused"
    : isPassing || method.startsWith("describe")
      ? "unavailable"
      : "unknown";
  const advice =
    status === undefined ? "; the instance needs a way to the API of EC2, such as a VPC endpoint" : "";
  return new Ec2Error(failure, `${action}: ${errorText(error)} (${code})${advice}`, code);
}
