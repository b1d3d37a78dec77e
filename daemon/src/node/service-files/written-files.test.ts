import { createHash } from "node:crypto";
import * as fs from "node:fs";
import { tmpdir } from "node:os";
import { dirname, join } from "node:path";
import { expect, it, onTestFinished } from "vitest";
import { machine } from "../../testkit/real-machine.js";
import { installedAmong, writtenAmong } from "./written-files.js";

const md5 = (text: string): string => createHash("md5").update(text).digest("hex");

/** What is said of a file that got this content while a package was installed. */
async function judged(name: string, path: string, content = "text", state = "installed") {
  const root = fs.mkdtempSync(join(tmpdir(), "systole-written-"));
  onTestFinished(() => fs.rmSync(root, { recursive: true }));
  for (const [file, text] of Object.entries({
    [path]: content,
    "/var/lib/dpkg/status": `Conffiles:\n /etc/default/nginx ${md5("shipped")}\n`,
    "/var/lib/dpkg/info/nginx-common.list": "/etc\n/etc/default\n/etc/default/nginx\n",
    "/var/lib/dpkg/info/nginx-common.postinst": 'cp index.html "/var/www/html/index.html.new"\n',
    "/var/lib/dpkg/info/cron:amd64.list": "/etc\n/etc/default\n/etc/default/cron\n",
    "/var/log/dpkg.log": `1971-01-01 00:00:00 install ${name}:amd64 <none> 1\n2999-01-01 00:00:00 status ${state} ${name}:amd64 1\n`,
  })) {
    fs.mkdirSync(dirname(root + file), { recursive: true });
    fs.writeFileSync(root + file, text);
  }
  const files = new Proxy(machine.files, {
    get:
      (real, call) =>
      (file: string, ...rest: unknown[]) =>
        Reflect.get(real, call)(root + file, ...rest),
  });
  return {
    isHeldBack: (await installedAmong({ ...machine, files }, [path])).length > 0,
    isWritten: (await writtenAmong({ ...machine, files }, [path])).length > 0,
  };
}

it.each([
  ["zsh", "/etc/nginx/nginx.conf"],
  ["cron", "/etc/default/nginx"],
  ["python3-certbot-nginx", "/etc/nginx/sites-available/shop"],
  ["nginx-common", "/var/www/html/index.html"],
])("does not blame the installation of %s for an edit of %s", async (name, path) => {
  expect(await judged(name, path)).toEqual({ isHeldBack: false, isWritten: true });
});

it.each([
  ["nginx-common", "/etc/default/nginx"],
  ["nginx-common", "/var/www/html/index.html.new"],
  ["cron", "/etc/default/cron"],
  ["postgresql-15", "/etc/postgresql/15/main/pg_hba.conf"],
  ["libapache2-mod-php", "/etc/apache2/mods-enabled/php.load"],
])("knows that %s has installed %s, also before its script has ended", async (name, path) => {
  for (const state of ["installed", "half-configured"])
    expect(await judged(name, path, "shipped", state)).toEqual({ isHeldBack: true, isWritten: false });
});

it("trusts the package's digest more than the time", async () => {
  expect(await judged("nginx-common", "/etc/default/nginx", "edited")).toMatchObject({ isWritten: true });
});
