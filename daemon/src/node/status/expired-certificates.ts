// Finds the certificates of services that have expired. A file is read again only after it has changed.
import { X509Certificate } from "node:crypto";
import { readFile, stat } from "node:fs/promises";
import { newAlert } from "../problems/problems.js";
import type { Alert } from "./status-schema.js";

const MAX_FILE_BYTES = 131_072;
const BEGIN = "-----BEGIN CERTIFICATE-----";

interface Certificate {
  /** The names that it is for. */
  readonly names: string;
  readonly untilMs: number;
}

type Files = Map<string, { readonly changedMs: number; readonly certificate: Certificate | undefined }>;

export class ExpiredCertificates {
  private files: Files = new Map();

  /** `hasArchive`: the files may include earlier certificates, so one that has a valid successor among them is left out. */
  async among(paths: readonly string[], { hasArchive = false } = {}): Promise<readonly Alert[]> {
    const files: Files = new Map();
    for (const path of new Set(paths)) {
      const file = await stat(path).catch(() => undefined);
      if (file?.isFile() !== true || file.size > MAX_FILE_BYTES) continue;
      const known = this.files.get(path);
      const changedMs = file.ctimeMs;
      files.set(
        path,
        known?.changedMs === changedMs ? known : { changedMs, certificate: await certificateIn(path) },
      );
    }
    this.files = files;
    const all = [...files].flatMap(([path, { certificate }]) =>
      certificate ? { path, ...certificate } : [],
    );
    const valid = new Set(all.flatMap(({ names, untilMs }) => (untilMs > Date.now() ? names : [])));
    return all
      .filter(({ names, untilMs }) => untilMs <= Date.now() && !(hasArchive && valid.has(names)))
      .map(({ path, untilMs }) =>
        newAlert("certificate-expired", [path], { path, day: new Date(untilMs).toISOString().slice(0, 10) }),
      );
  }
}

/** The first certificate of a file. Undefined also for that of an authority which names no server: bundles keep expired ones. */
async function certificateIn(path: string): Promise<Certificate | undefined> {
  try {
    const text = await readFile(path, "utf8");
    if (!text.includes(BEGIN)) return undefined;
    const { ca, subject, subjectAltName, validTo } = new X509Certificate(text.slice(text.indexOf(BEGIN)));
    const isBundle = ca && subjectAltName === undefined && text.lastIndexOf(BEGIN) > text.indexOf(BEGIN);
    return isBundle ? undefined : { names: subjectAltName ?? subject, untilMs: Date.parse(validTo) };
  } catch {
    return undefined;
  }
}
