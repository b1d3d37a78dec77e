// Alerts with real receivers on the loopback interface of a node: Debian's Alertmanager behind a password, and Exim, which relays by SMTP.
import { afterAll, beforeAll, describe, expect, it, vi } from "vitest";
import { describeInLab } from "../lab-kit/in-lab.js";
import { BROKEN, PATIENCE, RUNNING, openIncidentLab, untilTold } from "../lab-kit/incidents.js";
import type { Lab } from "../lab-kit/lab.js";
import { hasProgram } from "../lab-kit/requirements.js";
import { waitFor } from "../lab-kit/wait.js";

vi.setConfig({ testTimeout: 400_000 });

const ALERTMANAGER = "http://127.0.0.1:9093";
/** alice and her password, which has the hash below. */
const TOKEN = Buffer.from("alice:wonderland").toString("base64");
const USERS = 'basic_auth_users: { alice: "$2b$04$Od2Sq6MpRLvLDgsSojtiqeHfOh3euKgSSzGpq5PdFDrNoc9Fhibqu" }\n';
const MAILS = "/var/log/exim/mail";
/** sendmail relays to the server, which keeps each mail in a file. Exim does not relay a mail with a line that is too long. */
const EXIM = `spool_directory = /var/log/exim/spool
log_file_path = /var/log/exim/%slog
primary_hostname = alpha.example
local_interfaces = 127.0.0.1
tls_advertise_hosts =
keep_environment =
acl_smtp_rcpt = accept
begin routers
arrived:
  driver = accept
  condition = \${if def:sender_host_address}
  transport = file
relay:
  driver = manualroute
  route_list = * 127.0.0.1
  self = send
  transport = smtp
begin transports
smtp:
  driver = smtp
file:
  driver = appendfile
  file = ${MAILS}
  user = Debian-exim
`;

interface Alert {
  readonly labels: Readonly<Record<string, string>>;
  readonly annotations: Readonly<Record<string, string>>;
  readonly endsAt: string;
}

let lab: Lab;
const alpha = () => lab.node("alpha");

async function alertsNamed(name: string): Promise<readonly Alert[]> {
  const text = await alpha().host.must([
    "curl",
    "-fsS",
    "-H",
    `Authorization: Basic ${TOKEN}`,
    `${ALERTMANAGER}/api/v2/alerts`,
  ]);
  return (JSON.parse(text) as Alert[]).filter(({ labels }) => labels["alertname"] === name);
}

/** The mails to one address, with unfolded headers. */
function mailsTo(user: string): readonly string[] {
  const mails = alpha()
    .read(MAILS)
    .replaceAll(/\n[ \t]/g, " ")
    .split(/^From \S+ .*\n/m);
  return mails.filter((mail) => mail.includes(`\nTo: ${user}@example.com\n`));
}

function subjectOf(mail: string | undefined): string {
  const [, subject = ""] = /^Subject: (.*)$/m.exec(mail ?? "") ?? [];
  return subject.replaceAll(/=\?utf-8\?B\?(.*?)\?= ?/g, (_, word: string) =>
    Buffer.from(word, "base64").toString(),
  );
}

async function start(): Promise<void> {
  lab = await openIncidentLab({
    names: ["alpha", "bravo"],
    settings: "cluster: shop",
    receivers: [
      "{ mail: ops@example.com }",
      "{ mail: log@example.com, on: [resource.start-failed] }",
      `{ webhook: "${ALERTMANAGER}", format: alertmanager, headers: { Authorization: { file: /etc/ha.d/token } } }`,
    ],
    files: [
      { path: "/etc/ha.d/token", text: `Basic ${TOKEN}\n`, mode: 0o600 },
      { path: "/etc/ha.d/users.yml", text: USERS },
      {
        path: "/etc/ha.d/alertmanager.yml",
        text: "route: { receiver: none }\nreceivers: [{ name: none }]\n",
      },
      { path: "/etc/ha.d/exim/exim4.conf", text: EXIM },
    ],
  });
  const { host } = alpha();
  // /etc/exim4 is a link to the directory of the machine.
  await host.must(["sh", "-c", "ln -sfn ha.d/exim /etc/exim4 && install -d -o Debian-exim /var/log/exim"]);
  host.spawn(["exim4", "-bdf"], "ignore");
  const options = [
    "--config.file=/etc/ha.d/alertmanager.yml",
    "--web.config.file=/etc/ha.d/users.yml",
    "--storage.path=/var/www",
    "--web.listen-address=127.0.0.1:9093",
    "--cluster.listen-address=",
  ];
  host.spawn(["prometheus-alertmanager", ...options], "ignore");

  await waitFor(
    "Alertmanager",
    () =>
      alertsNamed("").then(
        () => true,
        () => false,
      ),
    PATIENCE,
  );
}

// `npm run setup -- --comparison` installs both. Exim changes its user, which needs root.
const isPossible = hasProgram("exim4") && hasProgram("prometheus-alertmanager") && process.getuid?.() === 0;

describe.skipIf(!isPossible)("with Exim and Alertmanager", () =>
  describeInLab("alerts", () => {
    beforeAll(start, 240_000);
    afterAll(() => lab.close());

    it("systole alerts test reaches each receiver", async () => {
      expect(await lab.systole("alpha", "alerts", "test")).not.toContain("failed");
      expect(await alertsNamed("SystoleTest")).toHaveLength(1);
      await expect.poll(() => subjectOf(mailsTo("ops")[0])).not.toBe("");
      expect(subjectOf(mailsTo("ops")[0])).toMatchInlineSnapshot(
        `"[shop] Test: alpha is offline; web moved to bravo"`,
      );
    });

    it("an incident fires in Alertmanager for as long as it lasts, and its mails are a thread", async () => {
      alpha().write([{ path: BROKEN, text: `Lizenz ungültig: ${"ü".repeat(900)}` }]);
      alpha().remove(RUNNING);
      const firing = async (): Promise<Alert | undefined> => (await alertsNamed("SystoleIncident"))[0];
      await waitFor("the alert", async () => (await firing()) !== undefined, PATIENCE);
      const first = await firing();
      expect(first?.labels).toMatchObject({ cluster: "shop", severity: "warning" });
      expect(first?.annotations["summary"]).toContain("web moved to bravo");
      alpha().remove(BROKEN);
      await lab.systole("alpha", "cleanup", "web");
      await untilTold(lab, /Resolved/);
      await expect.poll(firing).toBeUndefined();
      await expect.poll(() => mailsTo("ops")).toHaveLength(3);
      const [, opened = "", closed] = mailsTo("ops");
      expect(closed).toContain(`In-Reply-To: ${/^Message-ID: (.*)$/m.exec(opened)?.[1]}`);
    });

    it("a mail with a very long reason, and a subject that is not ASCII, arrives", () => {
      const mail = mailsTo("log").at(-1);
      expect(subjectOf(mail)).toMatch(/^alpha cannot start store: .*üüü/);
      expect(mail?.replaceAll("\n", "")).toContain("ü".repeat(500));
    });
  }),
);
