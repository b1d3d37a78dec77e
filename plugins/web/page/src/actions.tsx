// Actions: each button opens a dialog with the plan of the daemon and the command for a terminal. Only the dialog changes the cluster.
import { commandLine } from "@systole/core/command-lines";
import type { Action, Preview, StatusDocument, WebAccess } from "@systole/web/documents";
import { createContext, type VNode } from "preact";
import { useContext, useEffect, useRef, useState } from "preact/hooks";
import { ask, useAnswer, type Answer } from "./cluster.js";
import { Command, Missing, useFirst, Words } from "./elements.js";

const RETRY_MS = 2000;

export const ProposeAction = createContext<(action: Action) => void>(() => undefined);

export function ActionButton({ action, label }: { action: Action; label: string }): VNode {
  const propose = useContext(ProposeAction);
  return (
    <button type="button" aria-haspopup="dialog" onClick={() => propose(action)}>
      {label} …
    </button>
  );
}

type Description = readonly [title: string, effect: string, command: string];

function describe(action: Action, { coordinator, record }: StatusDocument): Description {
  const movesLast = coordinator !== undefined;
  switch (action.command) {
    case "move":
      return [
        `Move ${action.group} to ${action.to}`,
        movesLast
          ? "The group goes to that node now. If the rules would move it back, the node stays preferred until you clear the move."
          : "The group goes to that node now. Failover and failback work as before.",
        commandLine`systole move ${action.group} ${action.to}`,
      ];
    case "ban":
      return [
        `Ban ${action.group} from ${action.node}`,
        "Until you clear the ban, the group does not run there, even if no other node is left.",
        commandLine`systole ban ${action.group} ${action.node}`,
      ];
    case "clear":
      return [
        `Clear moves and bans of ${action.group}`,
        "The configuration alone decides where the group runs.",
        commandLine`systole clear ${action.group}`,
      ];
    case "restart":
      return [
        `Restart ${action.name}`,
        "The group is not served until it has started again.",
        commandLine`systole restart ${action.name}`,
      ];
    case "cleanup":
      return [
        `Clear failures of ${action.name}`,
        "Remove the cause first. Every node forgets the failures; a stopped group starts again, and may return to a node where it has failed.",
        commandLine`systole cleanup ${action.name}`,
      ];
    case "maintenance":
      return [
        `${action.on ? "Begin" : "End"} maintenance of ${action.group ?? "the cluster"}`,
        "In maintenance Systole starts and stops nothing, and ignores failures.",
        commandLine`systole maintenance ${action.on ? "on" : "off"} ${action.group}`,
      ];
    case "node-mode":
      return action.mode === "online"
        ? [
            record?.modes[action.node ?? ""] === undefined
              ? `Fail back to ${action.node}`
              : `Bring ${action.node} online`,
            "The node may run groups, and takes back those that prefer it.",
            commandLine`systole node online ${action.node}`,
          ]
        : [
            record === undefined
              ? `Hand the groups of ${action.node} over`
              : `Put ${action.node} in ${action.mode}`,
            record === undefined
              ? "The node hands its groups over to other nodes once."
              : "The node hands its groups over, and takes none until you bring it online.",
            commandLine`systole node ${action.mode} ${action.node}`,
          ];
  }
}

interface DialogProps {
  readonly action: Action;
  readonly status: StatusDocument;
  readonly isStale: boolean;
  readonly closed: () => void;
}

export function ActionDialog({ action, status, isStale, closed }: DialogProps): VNode {
  const dialog = useRef<HTMLDialogElement>(null);
  const close = useRef<HTMLButtonElement>(null);
  const access = useAnswer<WebAccess>("access", 60_000)?.value;
  const { plan, result, isRunning, run } = useAction(action);
  useEffect(() => dialog.current?.showModal(), []);
  // The button that had the focus is disabled while the action runs.
  useEffect(() => close.current?.focus(), [isRunning]);
  const [title, effect, line] = describe(action, status);
  const isPossible = plan?.value !== undefined && plan.value.refused === undefined && !isStale && !isRunning;
  return (
    <dialog ref={dialog} onClose={closed} aria-label={title}>
      <h2>{title}</h2>
      <p>{effect}</p>
      <h3>Plan</h3>
      {plan?.value === undefined ? (
        <Missing answer={plan} meanwhile="Asking the daemon" />
      ) : (
        <Plan {...plan.value} />
      )}
      <h3>The same in a terminal on {status.node}</h3>
      <Command line={line} />
      {access?.refusal !== undefined && (
        <p class="note quiet">
          <Words text={access.refusal} />
        </p>
      )}
      {result?.problem !== undefined && <MoveFailure action={action} status={status} />}
      {(isRunning || result?.problem !== undefined) && (
        <Missing answer={result} meanwhile="Waiting for the cluster" />
      )}
      {result?.value !== undefined && (
        <p class="note good" role="status">
          Done: <Words text={result.value.reason} />
        </p>
      )}
      <div class="row end">
        <button type="button" ref={close} onClick={() => dialog.current?.close()}>
          Close
        </button>
        {access?.mayAct === true && result?.value === undefined && (
          <button type="button" class="primary" disabled={!isPossible} onClick={() => void run()}>
            {title}
          </button>
        )}
      </div>
    </dialog>
  );
}

/** What has gone wrong on the target of a move. */
function MoveFailure({ action, status }: Pick<DialogProps, "action" | "status">): VNode | null {
  if (action.command !== "move") return null;
  const { reason } =
    status.groups
      .filter(({ key, copyOf = key }) => copyOf === action.group)
      .flatMap(({ obstacles = [], failures = [] }) => [...obstacles, ...failures])
      .find(({ node }) => node === action.to) ?? {};
  if (reason === undefined) return null;
  return (
    <p class="note bad">
      <strong>
        {action.group} could not start on {action.to}.
      </strong>{" "}
      Cause: <Words text={reason} />
    </p>
  );
}

interface ActionState {
  readonly plan: Answer<Preview> | undefined;
  readonly result: Answer<{ readonly reason: string }> | undefined;
  readonly isRunning: boolean;
}

/** `run` asks for the plan again, and sends the action only if it is still the one that the operator has read. */
function useAction(action: Action): ActionState & { readonly run: () => Promise<void> } {
  const [state, setState] = useState<ActionState>({ plan: undefined, result: undefined, isRunning: false });
  // A plan that could not be fetched is asked for again, so that the dialog recovers with the daemon.
  useEffect(() => {
    if (state.plan?.value !== undefined) return undefined;
    const fetchPlan = (): void =>
      void ask<Preview>("plan", action).then((plan) => setState((before) => ({ ...before, plan })));
    const timer = setTimeout(fetchPlan, state.plan === undefined ? 0 : RETRY_MS);
    return () => clearTimeout(timer);
  }, [action, state.plan]);
  const run = async (): Promise<void> => {
    setState({ ...state, result: undefined, isRunning: true });
    const plan = await ask<Preview>("plan", action);
    const result =
      JSON.stringify(plan) === JSON.stringify(state.plan)
        ? await ask<{ reason: string }>("actions", action)
        : { problem: "Nothing was done, because the plan has changed. Read it again." };
    setState({ plan, result, isRunning: false });
  };
  return { ...state, run };
}

/** The stop and the start of a handover share the line of the start. */
function linesOf(steps: NonNullable<Preview["steps"]>): readonly { what: string; why: string }[] {
  return steps.flatMap(({ kind, group, node, handover, why }) => {
    const startsAgain = steps.some((other) => other.kind === "start" && other.group === group);
    if (handover === undefined && kind === "stop" && startsAgain)
      return { what: `stop ${group} on ${node}`, why: `${why}; its open connections are cut` };
    if (handover === undefined)
      return { what: group === undefined ? `${kind} ${node}` : `${kind} ${group} on ${node}`, why };
    if (kind === "stop") return [];
    const from = steps.find((other) => other.kind === "stop" && other.group === group)?.node;
    return { what: `move ${group} from ${from} to ${node}`, why: `${why}; its connections are kept` };
  });
}

function Plan({ steps, refused, unserved = [], costs = [] }: Preview): VNode {
  const [shown, more] = useFirst(linesOf(steps ?? []), 12);
  if (refused !== undefined)
    return (
      <p class="note bad">
        Not possible now: <Words text={refused} />
      </p>
    );
  if (steps === undefined)
    return <p class="quiet">The daemon cannot list the steps of this action beforehand.</p>;
  if (steps.length === 0) return <p>No group starts, stops or moves.</p>;
  return (
    <>
      {unserved.length > 0 && <p class="note bad">Afterwards no node serves {unserved.join(", ")}.</p>}
      {costs.length > 0 && <p class="note bad">This would {costs.join(", and ")}.</p>}
      <ol class="plan">
        {shown.map(({ what, why }, index) => (
          <li key={index}>
            <strong>{what}</strong>
            <div class="quiet">
              <Words text={why} />
            </div>
          </li>
        ))}
      </ol>
      {more}
    </>
  );
}
