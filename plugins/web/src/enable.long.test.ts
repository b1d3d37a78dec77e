import { X509Certificate } from "node:crypto";
import { mkdirSync, readdirSync, readFileSync, statSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { compareSync } from "bcryptjs";
import { beforeEach, expect, it } from "vitest";
import { machine } from "../../../daemon/src/testkit/real-machine.js";
import { temporaryDirectory } from "../../../daemon/src/testkit/temporary-directory.js";
import { covers, makeCertificate, readKeyPair } from "./certificate.js";
import { webIn, withWeb } from "./edit-web.js";
import { type Login, loginFor, type LoginOptions } from "./logins.js";
import { deleteUnusedFiles, NewFiles } from "./secret-files.js";
import type { WebYaml } from "./settings.js";

const WEB: WebYaml = { cert: "a.crt", key: "a.key", users: { admin: { file: "a.hash" } } };
const FILE = "sync: # ours\n  web: { paths: [/srv] }\nsecurity: { mode: enforce, readers: staff } # sealed\n";

let directory: string;
beforeEach(() => {
  directory = temporaryDirectory();
});

function written(name: string, text: string): string {
  writeFileSync(join(directory, name), text);
  return join(directory, name);
}

async function login(options: LoginOptions, users: WebYaml["users"] = {}): Promise<Login> {
  const files = new NewFiles(machine.files, directory);
  const made = await loginFor(machine, options, users, directory, files);
  await files.write();
  return made;
}

it("adds and removes the key, and keeps comments and the operator's group", () => {
  const enabled = withWeb(FILE, WEB);
  expect(webIn(enabled)).toEqual(WEB);
  expect(withWeb(enabled.replace("a.key", "a.key # mine"), { ...WEB, port: 8443 })).toContain("a.key # mine");
  expect(withWeb(enabled, undefined)).toBe(FILE);
});

it("names a group of operators only for actions, and one of readers where there is none", () => {
  const acting = { ...WEB, users: { admin: { file: "a.hash", actions: true } } };
  expect(withWeb(FILE, acting)).toContain("readers: staff, operators: systole-operators }");
  expect(withWeb("cluster: shop\n", WEB)).toContain("security: { readers: systole-readers }");
});

it("stores only the hash of a generated password, for root alone, and keeps it until asked", async () => {
  const { password = "", users } = await login({ actions: true });
  const path = join(directory, users["admin"]?.file ?? "");
  expect(compareSync(password, readFileSync(path, "utf8").trim())).toBe(true);
  expect(statSync(path).mode & 0o777).toBe(0o600);
  expect(await login({}, users)).toEqual({ user: "admin", users });
  expect(await login({ passwordFile: written("same", `${password}\n`) }, users)).toEqual({
    user: "admin",
    users,
  });
  expect((await login({ actions: false }, users)).users["admin"]).not.toHaveProperty("actions");
  const renewed = await login({ newPassword: true }, users);
  expect(renewed.users["admin"]).toEqual({
    file: expect.not.stringContaining(users["admin"]?.file ?? ""),
    actions: true,
  });
});

it("refuses a name that would split a command line, and passwords that are short or that bcrypt would cut", async () => {
  await expect(login({ user: "a --listen" })).rejects.toThrow("write a name");
  for (const text of ["", "short\n", "x".repeat(73), "one line\nand more\n"])
    await expect(login({ passwordFile: written("password", text) })).rejects.toThrow("one line of");
});

it("makes a certificate for names and addresses, which is no authority", async () => {
  const names = ["alpha", "192.0.2.1", "2001:db8::1"];
  const certificate = new X509Certificate((await makeCertificate(machine, names, directory)).cert);
  expect([...names, "systole-web", "bravo"].filter((name) => !covers(certificate, name))).toEqual(["bravo"]);
  expect(certificate.ca).toBe(false);
});

it("refuses a certificate and a key that a server could not use", async () => {
  const [one, other] = [
    await makeCertificate(machine, [], directory),
    await makeCertificate(machine, [], directory),
  ];
  const [cert, key] = [written("cert", one.cert), written("key", one.key)];
  expect(await readKeyPair(machine, cert, key)).toEqual(one);
  await expect(readKeyPair(machine, cert, written("other", other.key))).rejects.toThrow("is not the key of");
  await expect(readKeyPair(machine, key, key)).rejects.toThrow("has no certificate");
  await expect(readKeyPair(machine, cert, cert)).rejects.toThrow("has no private key");
});

it("deletes only its own files that are no longer named", async () => {
  mkdirSync(join(directory, "web"));
  for (const name of ["0123456789ab.key", "ba9876543210.key", "mine.key"]) written(`web/${name}`, "");
  await deleteUnusedFiles(machine.files, directory, { ...WEB, key: "web/0123456789ab.key" });
  expect(readdirSync(join(directory, "web")).toSorted()).toEqual(["0123456789ab.key", "mine.key"]);
});
