// The service `status`, and the status of the whole cluster: that of this node, with the problems that only its peers can see.
import type { LocalView } from "@systole/core";
import { isResourceFailure, typed } from "@systole/core/events";
import type { NodeView } from "@systole/core/ports";
import * as v from "valibot";
import { background, pause } from "../../kit/time.js";
import { checked, failure, unansweredAmong, type NodeAnswer } from "../control/call-answers.js";
import { declarationOf, isProblem } from "../problems/problems.js";
import { isOfOneNode, worstFirst } from "../status/alerts.js";
import type { JointForecast } from "../status/forecast.js";
import { Replication } from "../status/replication-schema.js";
import { statusDocument } from "../status/status-document.js";
import { Alert, Forecast, type StatusDocument } from "../status/status-schema.js";
import type { DaemonContext, Service } from "./service.js";
import { jointForecaster, PEER_MS, PeerLocalView } from "./local-views.js";
import { summaryOf } from "../status/summary.js";

/** How long the status waits for a peer that left the last question unanswered. */
const SILENT_PEER_MS = 15;
/** After this time a peer answers with the previous results of its checks of disks and quorums. */
const LOOK_MS = 30;
const MAX_REASONS = 20;

export const PeerAlert = v.omit(Alert, ["node", "forMs"]);

const Problems = v.object({
  alerts: v.array(PeerAlert),
  /** The last failure of groups whose failures the node remembers. */
  failures: v.array(v.object({ group: v.string(), reason: v.string() })),
  /** Groups whose open connections the node still serves after a switchover. */
  drains: v.optional(v.array(v.string()), []),
  standpoint: v.optional(PeerLocalView),
});
type Problems = v.InferOutput<typeof Problems>;

const PeerForecast = v.object({
  forecast: v.optional(v.array(Forecast)),
  replication: v.optional(v.array(v.pick(Replication, ["resource", "primary", "isFailoverSafe", "why"]))),
});

/** By node: the links over which it is heard. */
export const Hearing = v.record(v.string(), v.array(v.string()));
export type Hearing = v.InferOutput<typeof Hearing>;

export function hearingOf(nodes: readonly NodeView[]): Hearing {
  const heard = ({ links }: NodeView): string[] =>
    links.flatMap(({ name, state }) => (state === "up" ? name : []));
  return Object.fromEntries(nodes.slice(1).map((node) => [node.name, heard(node)]));
}

const Input = v.object({ part: v.picklist(["document", "problems", "hearing", "forecast"]) });

export const statusService: Service<v.InferOutput<typeof Input>> = {
  input: Input,
  forReaders: () => true,
  async answer({ part }, context): Promise<StatusDocument | Problems | Hearing | JointForecast> {
    if (part === "hearing") return hearingOf(context.handle.status().nodes);
    if (part === "forecast") return forecastForPeer(context);
    const looked = context.handle.look();
    await (part === "document"
      ? looked
      : Promise.race([looked, pause(background(context.machine.clock), LOOK_MS)]));
    const status = statusDocument(context.handle.status());
    const own = { alerts: [], failures: lastFailures(status, context), drains: drainsIn(status) };
    if (part === "document")
      return { ...status, groups: withDrains(status.groups, new Map([[status.node, own]])) };
    return {
      ...own,
      standpoint: context.handle.status().forecasts?.forecaster()?.localView,
      alerts: status.alerts?.filter((one) => isOfOneNode(one) || declarationOf(one).isShared) ?? [],
    };
  },
};

async function forecastForPeer(context: DaemonContext): Promise<JointForecast> {
  const forecaster = await jointForecaster(context, LOOK_MS);
  const { forecasts, replication } = context.handle.status();
  return { forecast: forecaster && (await forecasts?.current(forecaster)), replication };
}

function lastFailures({ node, groups }: StatusDocument, { events }: DaemonContext): Problems["failures"] {
  const failed = events.after(0).entries.map(typed).filter(isResourceFailure);
  const remembered = groups.filter(({ failures }) => failures?.some((one) => one.node === node));
  return remembered.slice(0, MAX_REASONS).flatMap(({ key, resources }) => {
    const last = failed.findLast(({ fields }) => resources.some(({ name }) => name === fields.resource));
    const { resource, reason } = last?.fields ?? {};
    return reason === undefined ? [] : { group: key, reason: `${resource}: ${reason}` };
  });
}

/** The groups that have left this node, whose older connections it still serves. */
function drainsIn({ node, groups, operations = [] }: StatusDocument): string[] {
  const draining = new Set(
    operations.filter(({ action }) => action === "drain").map(({ resource }) => resource),
  );
  return groups
    .filter(({ owner, state, copyOf }) => owner !== node && state === "started" && copyOf === undefined)
    .filter(({ resources }) => resources.some(({ name }) => draining.has(name)))
    .map(({ key }) => key);
}

function withDrains(
  groups: StatusDocument["groups"],
  problems: ReadonlyMap<string, Problems>,
): StatusDocument["groups"] {
  return groups.map((group) => {
    const notes = [...problems]
      .filter(([, { drains }]) => drains.includes(group.key))
      .map(([node]) => `${node} still serves older connections`);
    return { ...group, why: [group.why, ...notes].join(", and ") };
  });
}

export class ClusterWideStatus {
  private readonly underWay = new Map<string, Promise<NodeAnswer<Problems>>>();
  /** By node: why it left the last question unanswered. */
  private readonly silent = new Map<string, NodeAnswer<Problems>>();

  constructor(private readonly context: DaemonContext) {}

  /** `looked`: the checks of this node for which the status waits. */
  async completed(looked?: Promise<void>): Promise<StatusDocument> {
    const { self, nodes } = this.context.handle.status();
    const peers = nodes.filter(({ name, kind }) => kind === "normal" && name !== self);
    const [, ...answers] = await Promise.all([looked, ...peers.map(({ name }) => this.inTime(name))]);
    const joint = await this.forecast(answers.flatMap((one) => (one.ok ? (one.value.standpoint ?? []) : [])));
    const status = statusDocument(this.context.handle.status(), joint);
    const value = { alerts: [], failures: lastFailures(status, this.context), drains: drainsIn(status) };
    return merged(status, [{ node: self, ok: true, value }, ...answers]);
  }

  private async forecast(told: readonly LocalView[]): Promise<JointForecast> {
    const { handle, call } = this.context;
    const { forecasts } = handle.status();
    const forecaster = forecasts?.forecaster(told);
    if (forecaster?.betterPlaced !== undefined) {
      const asked = call(forecaster.betterPlaced, "status", { part: "forecast" }, { timeoutMs: 4 * PEER_MS });
      const answer = checked(await asked, PeerForecast);
      if (answer.ok) return answer.value;
    }
    return { forecast: forecaster && (await forecasts?.current(forecaster)) };
  }

  private async inTime(node: string): Promise<NodeAnswer<Problems>> {
    // Such a call is refused at once, and with a better reason than an earlier one has.
    if (this.context.handle.status().policy.unheardBy?.includes(node) === true) return this.ask(node);
    const asked = this.underWay.get(node) ?? this.ask(node);
    this.underWay.set(node, asked);
    const before = this.silent.get(node);
    const answer = await Promise.race([
      asked,
      pause(background(this.context.machine.clock), before === undefined ? PEER_MS : SILENT_PEER_MS),
    ]);
    if (answer !== undefined) return answer;
    const late = before ?? { node, ...failure("timeout", `its daemon needs more than ${PEER_MS} ms`) };
    this.silent.set(node, late);
    return late;
  }

  private async ask(node: string): Promise<NodeAnswer<Problems>> {
    const answer = checked(await this.context.call(node, "status", { part: "problems" }), Problems);
    this.underWay.delete(node);
    if (!answer.ok && answer.code === "silent") this.silent.set(node, answer);
    else this.silent.delete(node);
    return answer;
  }
}

function merged(status: StatusDocument, answers: readonly NodeAnswer<Problems>[]): StatusDocument {
  const problems = new Map(answers.flatMap((one) => (one.ok ? [[one.node, one.value] as const] : [])));
  const identity = ({ name, about, text }: Alert): string =>
    JSON.stringify([name, about, declarationOf({ name }).isShared ?? text]);
  const alerts = [...(status.alerts ?? [])];
  const shown = new Set(alerts.map(identity));
  for (const [node, found] of problems)
    for (const alert of found.alerts) {
      // This side has the quorum, so the peer must not be advised to delete its nodes.
      const isMisled = status.isolation?.serves === true && isProblem(alert, "may-not-serve");
      const advice = isMisled && { advice: `Repair the network between ${node} and the other nodes.` };
      if (!shown.has(identity(alert))) alerts.push({ ...alert, ...advice, node });
      shown.add(identity(alert));
    }
  const groups = status.groups.map((group) => {
    const failures = group.failures?.map((one) => {
      const last = problems.get(one.node)?.failures.find((failed) => failed.group === group.key);
      return last === undefined ? one : { ...one, reason: last.reason };
    });
    return failures === undefined ? group : { ...group, failures };
  });
  return {
    ...status,
    summary: summaryOf({ ...status, alerts }),
    alerts: worstFirst(alerts),
    groups: withDrains(groups, problems),
    unanswered: unansweredAmong(answers),
  };
}
