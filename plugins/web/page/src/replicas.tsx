// The replicas of a replicated resource: the role, lag and progress of each, and whether a failover would be safe.
import type { VNode } from "preact";
import { Badge, Words } from "./elements.js";
import type { Group, Replica, Replication, Tone } from "./states.js";

const TONES: Partial<Record<Replica["state"], Tone>> = {
  primary: "good",
  following: "good",
  stopped: "quiet",
  unknown: "bad",
  blocked: "bad",
  failed: "bad",
};

function bytesText(bytes: number): string {
  const power = Math.min(Math.floor(Math.log2(Math.max(bytes, 1)) / 10), 4);
  return `${Math.round(bytes / 1024 ** power)} ${["B", "KiB", "MiB", "GiB", "TiB"][power]}`;
}

export function ReplicaState({ copy }: { copy: Replica }): VNode {
  const { state, isSynchronous, lagBytes, progress } = copy;
  const details = [
    ...(state === "following" ? [isSynchronous ? "synchronous" : "asynchronous"] : []),
    ...(lagBytes === undefined ? [] : [`lag ${bytesText(lagBytes)}`]),
    ...(progress === undefined ? [] : [`${Math.floor(progress * 100)} %`]),
  ];
  return (
    <>
      <Badge
        state={[
          state === "unknown" ? "unreachable" : state === "following" ? "streaming" : state,
          TONES[state] ?? "warn",
        ]}
      />{" "}
      {progress !== undefined && <progress value={progress} aria-label="Progress" />}{" "}
      <span class="quiet">{details.join(", ")}</span>
    </>
  );
}

export function Failover({ replication }: { replication: Replication }): VNode {
  const { primary, isFailoverSafe, why = "" } = replication;
  if (isFailoverSafe) return <Badge state={["a failover is safe", "good"]} />;
  return (
    <>
      <Badge state={primary === undefined ? ["no primary", "bad"] : ["a failover is not safe", "warn"]} />{" "}
      <Words text={why} />
    </>
  );
}

/** Why the group is where it is. The reason is that of its last move, and may be over. */
export function Placement({ group: { why, servers, isMonitored } }: { group: Group }): VNode | null {
  if (why === "" || !isMonitored) return null;
  return (
    <span class="reason">
      {servers.length > 0 ? "Reason for this placement" : "Reason"}: <Words text={why} />
    </span>
  );
}

/** The forecast of any group, without what `Failover` says of a primary. */
export function Risks({ group: { risks, replication, isMonitored } }: { group: Group }): VNode | null {
  if (!isMonitored) return null;
  const others = risks?.filter(({ without }) => without !== replication?.primary) ?? [];
  return (
    <>
      {risks?.length === 0 && replication === undefined && <Badge state={["a failover is safe", "good"]} />}
      {others.map(({ without, why }) => (
        <span key={without} class="reason">
          <Badge state={[`not served if ${without} fails`, "warn"]} /> In that case: <Words text={why} />
        </span>
      ))}
    </>
  );
}

export function Replicas({ replication }: { replication: Replication }): VNode {
  return (
    <div class="row detail">
      <span class="reason">
        <Failover replication={replication} />
      </span>
      {replication.copies
        .filter(({ state }) => state !== "primary")
        .map((copy) => (
          <span key={copy.node}>
            {copy.node} <ReplicaState copy={copy} />
          </span>
        ))}
    </div>
  );
}
