// The frame of the web UI of `systole web`: navigation, the summary of the cluster, and the view that the address names.
import type { Action, Settings, StatusDocument } from "@systole/web/documents";
import { render, type VNode } from "preact";
import { useEffect, useRef, useState } from "preact/hooks";
import { ActionDialog, ProposeAction } from "./actions.js";
import { useAnswer, useCluster, type Cluster } from "./cluster.js";
import { Badge, counted, durationText, Words } from "./elements.js";
import { GroupView } from "./group.js";
import { MarkView } from "./history.js";
import { Links } from "./links.js";
import { Now } from "./now.js";
import type { State, Tone } from "./states.js";
import { TimelineView } from "./timeline.js";
import { WhatIf } from "./what-if.js";

const VIEWS = new Map([
  ["", "Now"],
  ["timeline", "Timeline"],
  ["links", "Links and quorum"],
  ["what-if", "What if"],
]);
const SIGNS = { good: "✔", warn: "!", bad: "✖", quiet: "?" } as const;
const TONES: Readonly<Record<StatusDocument["summary"]["state"], Tone>> = {
  served: "good",
  degraded: "warn",
  "not-monitored": "warn",
  unknown: "warn",
  outage: "bad",
};

interface Route {
  readonly view: string;
  readonly name: string;
}

/** An address that names no view leads to "Now". */
function currentRoute(): Route {
  const [, view = "", ...rest] = location.hash.split("/");
  try {
    return {
      view: VIEWS.has(view) || view === "group" || view === "mark" ? view : "",
      name: decodeURIComponent(rest.join("/")),
    };
  } catch {
    return { view: "", name: "" };
  }
}

function useRoute(): Route {
  const [route, setRoute] = useState(currentRoute);
  useEffect(() => {
    const changed = (): void => setRoute(currentRoute());
    addEventListener("hashchange", changed);
    return () => removeEventListener("hashchange", changed);
  }, []);
  // The keyboard and screen readers continue at the top of the new view.
  useEffect(() => {
    if (location.hash !== "") document.querySelector("main")?.focus();
    scrollTo(0, 0);
  }, [route.view]);
  return route;
}

function headlineOf({ status, problem, isLoggedOut }: Cluster): State {
  if (isLoggedOut) return ["You are not logged in", "quiet"];
  if (problem !== undefined) return ["The state is not known", "quiet"];
  if (status === undefined) return ["Asking the daemon …", "quiet"];
  const { summary, alerts } = status;
  const problems =
    summary.state === "degraded" ? ` The cluster has ${counted(alerts.length, "problem")}.` : "";
  return [summary.text + problems, TONES[summary.state]];
}

function App(): VNode {
  const cluster = useCluster();
  const { status, ageMs, problem, isLoggedOut } = cluster;
  const settings = useLastSettings();
  const route = useRoute();
  const [action, setAction] = useState<Action>();
  useEffect(() => setAction(undefined), [route.view, route.name]);
  const [summary, tone] = headlineOf(cluster);
  const title = `${SIGNS[tone]} ${settings === undefined ? "" : `${settings.cluster} – `}Systole`;
  useEffect(() => void (document.title = title), [title]);
  return (
    <ProposeAction.Provider value={setAction}>
      <Header view={route.view} cluster={settings?.cluster} node={status?.node} />
      <main tabIndex={-1} class={route.view === "" ? "whole" : ""}>
        <div class="row spread" role="status">
          {route.view === "" ? (
            <h1>
              <span class={`sign ${tone}`} aria-hidden="true">
                {SIGNS[tone]}
              </span>
              {summary}
            </h1>
          ) : (
            <>
              <h1>{VIEWS.get(route.view) ?? (route.view === "mark" ? "What happened" : route.name)}</h1>
              <a href="#/">
                <Badge state={[`Now: ${summary}`, tone]} />
              </a>
            </>
          )}
        </div>
        {isLoggedOut && (
          <p class="note warn">
            Your user name or password is no longer accepted. Reload the page to log in again.
          </p>
        )}
        {problem !== undefined && !isLoggedOut && (
          <p class="note warn">
            {status !== undefined && (
              <strong>No answer for {durationText(ageMs)}; the state below is old. </strong>
            )}
            Reason: <Words text={problem} />.
          </p>
        )}
        {!isLoggedOut && (problem !== undefined || status?.isolation?.serves === false) && (
          <OtherNodes settings={settings} />
        )}
        <div class={problem === undefined ? "" : "stale"}>
          {status !== undefined && <View {...route} status={status} />}
        </div>
      </main>
      {action !== undefined && status !== undefined && (
        <ActionDialog
          action={action}
          status={status}
          isStale={problem !== undefined}
          closed={() => setAction(undefined)}
        />
      )}
    </ProposeAction.Provider>
  );
}

/** They stay known while the daemon does not answer. */
function useLastSettings(): Settings | undefined {
  const last = useRef<Settings | undefined>(undefined);
  last.current = useAnswer<Settings>("settings", 60_000)?.value ?? last.current;
  return last.current;
}

/** The other nodes are expected to serve the web UI on the same port. One that was opened by an IP address links only to IP addresses. */
function OtherNodes({ settings }: { settings: Settings | undefined }): VNode {
  const { protocol, hostname, port, pathname, hash } = location;
  const isAddress = /^(\[|[\d.]+$)/.test(hostname);
  const domain = hostname.replace(/^[^.]*/, "");
  const links = (settings?.peers ?? []).flatMap(({ name, address }) => {
    const named = name.includes(".") ? name : name + domain;
    const host = !isAddress ? named : address?.includes(":") === true ? `[${address}]` : address;
    return host === undefined
      ? []
      : { name, href: `${protocol}//${host}${port && `:${port}`}${pathname}${hash}` };
  });
  return (
    <nav aria-label="Other nodes" class="others">
      <span>
        Other nodes may still serve.{" "}
        {links.length > 0 ? (
          "Open the web UI of one of them:"
        ) : (
          <Words text="Run `systole status` on one of them." />
        )}
      </span>
      {links.map(({ name, href }) => (
        <a key={name} href={href}>
          {name}
        </a>
      ))}
    </nav>
  );
}

function Header({
  view,
  cluster,
  node,
}: {
  view: string;
  cluster: string | undefined;
  node: string | undefined;
}): VNode {
  return (
    <header>
      <strong>{cluster ?? "Systole"}</strong>
      <nav aria-label="Views">
        {[...VIEWS].map(([name, title]) => (
          <a key={name} href={`#/${name}`} aria-current={name === view ? "page" : undefined}>
            {title}
          </a>
        ))}
      </nav>
      {node !== undefined && <span class="quiet">as {node} sees it</span>}
    </header>
  );
}

function View({ view, name, status }: Route & { status: StatusDocument }): VNode {
  switch (view) {
    case "group":
      return <GroupView name={name} status={status} />;
    case "mark":
      return <MarkView name={name} />;
    case "timeline":
      return <TimelineView name={name} status={status} />;
    case "links":
      return <Links status={status} />;
    case "what-if":
      return <WhatIf status={status} />;
    default:
      return <Now status={status} name={name} />;
  }
}

render(<App />, document.body);
