// The request that each kind of webhook expects for a message. A message quotes names and the output of agents, so no receiver may read it as markup.
import { TEST_EVENT, type WebhookFormat } from "./alert-events.js";
import { encodedWords } from "./mail.js";
import { type Message, shortened } from "./message.js";

/** Alertmanager ends an alert that was not repeated for this long. */
const FIRING_MS = 300_000;
const TEST_FIRING_MS = 60_000;
/** ntfy turns a message of 4096 bytes or more into an attachment. */
const NTFY_BYTES = 4000;
/** Mattermost splits a post of 16383 characters, and so its code block. Each fence may be as long as the text. */
const MATTERMOST_CHARACTERS = 5000;

interface WebhookRequest {
  readonly body: string;
  readonly headers: Readonly<Record<string, string>>;
  /** For a URL that has none. */
  readonly path?: string;
}

export const FORMATS: Readonly<Record<WebhookFormat, (message: Message, nowMs: number) => WebhookRequest>> = {
  json: ({ entry, title, text }) => json({ ...entry, text: `${title}\n\n${text}`.trim() }),
  slack: (message) => json({ text: escapedForSlack(wholeText(message)), mrkdwn: false, parse: "none" }),
  mattermost: (message) => json({ text: codeBlock(shortened(wholeText(message), MATTERMOST_CHARACTERS)) }),
  teams,
  ntfy,
  alertmanager: (message, nowMs) => ({ ...json(alertsOf(message, nowMs)), path: "/api/v2/alerts" }),
};

function json(value: unknown): WebhookRequest {
  return { body: JSON.stringify(value), headers: { "content-type": "application/json" } };
}

/** A channel may serve several clusters. The title of an incident names its cluster already. */
function heading({ cluster, title, incident }: Message): string {
  return incident === undefined ? `[${cluster}] ${title}` : title;
}

function wholeText(message: Message): string {
  return `${heading(message)}\n${message.text}`.trim();
}

/** Mattermost has no plain text, and a backslash does not stop a mention. Only a fence that is at least as long ends the block. */
function codeBlock(text: string): string {
  const longest = Math.max(2, ...(text.match(/`+/g) ?? []).map(({ length }) => length));
  const fence = "`".repeat(longest + 1);
  return `${fence}\n${text}\n${fence}`;
}

/** Slack reads links and mentions between angle brackets. */
function escapedForSlack(text: string): string {
  return text.replaceAll("&", "&amp;").replaceAll("<", "&lt;").replaceAll(">", "&gt;");
}

/** An Adaptive Card, as the workflows of Teams take it. A TextBlock would be read as Markdown. A block does not keep line breaks, so each line has its own. */
function teams(message: Message): WebhookRequest {
  const color = { info: "Good", warning: "Warning", critical: "Attention" }[message.severity];
  const block = (run: object, spacing: string): object => ({
    type: "RichTextBlock",
    spacing,
    inlines: [{ type: "TextRun", ...run }],
  });
  const lines = message.text
    .split("\n\n")
    .flatMap((paragraph) =>
      paragraph
        .split("\n")
        .flatMap((text, index) => (text === "" ? [] : block({ text }, index === 0 ? "Medium" : "None"))),
    );
  const content = {
    $schema: "http://adaptivecards.io/schemas/adaptive-card.json",
    type: "AdaptiveCard",
    version: "1.2",
    msteams: { width: "Full" },
    body: [block({ text: heading(message), weight: "Bolder", color }, "None"), ...lines],
  };
  return json({
    type: "message",
    attachments: [{ contentType: "application/vnd.microsoft.card.adaptive", contentUrl: null, content }],
  });
}

function ntfy(message: Message): WebhookRequest {
  const { text, title, severity } = message;
  const bytes = Buffer.from(text === "" ? title : text).subarray(0, NTFY_BYTES);
  return {
    // With `stream`, a character that was cut is left out.
    body: new TextDecoder().decode(bytes, { stream: true }),
    headers: {
      "content-type": "text/plain; charset=utf-8",
      title: encodedWords(heading(message)).join(" "),
      priority: { info: "default", warning: "high", critical: "urgent" }[severity],
    },
  };
}

/** Labels identify an alert, so a change of the severity ends one alert and begins another. */
function alertsOf(message: Message, nowMs: number): readonly object[] {
  const { entry, cluster, incident, severity } = message;
  const annotations = { summary: heading(message), description: message.text };
  const isTest = entry.name === TEST_EVENT;
  const firingUntil = new Date(nowMs + (isTest ? TEST_FIRING_MS : FIRING_MS)).toISOString();
  if (incident === undefined || isTest) {
    const event = { event: entry.name, node: entry.node, seq: String(entry.seq) };
    const labels = { alertname: isTest ? "SystoleTest" : "SystoleEvent", cluster, severity, ...event };
    return [{ labels, annotations, startsAt: entry.time, endsAt: firingUntil }];
  }
  const firing = entry.name === "incident.closed" ? undefined : incident.severity;
  return incident.severities.map((one) => ({
    labels: { alertname: "SystoleIncident", cluster, incident: incident.incident, severity: one },
    annotations,
    // The clock of another node may have given the beginning.
    startsAt: incident.began < entry.time ? incident.began : entry.time,
    endsAt: one === firing ? firingUntil : entry.time,
  }));
}
