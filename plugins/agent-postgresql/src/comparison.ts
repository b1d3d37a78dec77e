// Whether a standby could be its primary. It reads the primary's profile, takes over the files that it safely can, and names the rest.
import { basename, join } from "node:path";
import { type CopySource, errorText, defineEvent, eventReporter } from "@systole/sdk";
import { checkSettings } from "./checks.js";
import { Chore } from "./chore.js";
import {
  type Configuration,
  differences,
  readConfiguration,
  digestOf,
  filesDigestOf,
  itemsOf,
  takeItems,
} from "./configuration.js";
import type { Settings } from "./contract.js";
import type { Installation } from "./installation.js";
import { lacksOf } from "./machine.js";
import { askPrimary, PROFILE_FILE, routeTo } from "./primary-facts.js";
import { ICU, type Profile } from "./profile.js";
import type { Server } from "./server.js";
import { localSettings } from "./shared-settings.js";
import { dropSuperseded, slotOf } from "./slots.js";
import { listed } from "./survey.js";

/** Files may be removed at any time. */
const LOOK_AGAIN_MS = 60_000;
const MOST_NAMED = 3;

const EVENTS = {
  "postgresql.file-replaced": defineEvent(
    "warn",
    { path: "text", kept: "text" },
    "has replaced its own edit of {path} with the primary's file",
    {
      advice: "edit the file on the primary; this node's version is in {kept}",
    },
  ),
};

export class Comparison {
  /** See `CopyState`. */
  filesDigest: string | undefined;
  private readonly chore = new Chore();
  private announced = "";
  private known: { readonly profile: Profile; readonly digest: string } | undefined;
  private looked: { readonly basis: string; readonly atMs: number } | undefined;
  private found: readonly string[] = [];
  /** The items as they were after the last comparison. */
  private had: Settings = {};

  constructor(private readonly server: Server) {}

  /** See `CopyState.lacks`. */
  lacks(): string | undefined {
    const slots = this.missingSlots();
    const all = [
      ...this.found,
      ...(slots.length > 0 ? [listed("the failover slot", slots)] : []),
      ...(this.chore.failure ? [`a comparison with the primary: ${this.chore.failure}`] : []),
    ];
    return all.length === 0 ? undefined : all.slice(0, MOST_NAMED).join("; ");
  }

  /** `digest`: of the profile that the primary has now. */
  refresh(digest: string): Promise<void> {
    this.announced = digest;
    return this.chore.run(async (signal) => {
      await this.compare(digest, signal);
      // Before a switchover, the primary does not wait until the next refresh.
      if (this.announced !== digest) await this.compare(this.announced, signal);
    });
  }

  private async compare(digest: string, signal: AbortSignal): Promise<void> {
    const { server } = this;
    const [{ here, source, observer }, ask] = [server, server.asker(signal)];
    if (source === undefined) return;
    if (this.known?.digest !== digest) this.known = await profileOf(here, source, signal);
    const { profile } = this.known;
    // It may have been promoted meanwhile.
    if (server.source !== source) return;
    const slot = slotOf(source.self);
    // A machine that was replaced may still hold the slot.
    const synchronizes =
      profile.failoverSlots.length > 0 && ["", source.self].includes(profile.holders[slot] ?? "none");
    const hasNewRole = await server.useSlot(synchronizes ? slot : "");
    if (synchronizes) await dropSuperseded(ask, profile.failoverSlots);
    const files = await this.takeFiles(profile, signal).catch(errorText);
    // A primary of 1.2 publishes its settings only here.
    const settings =
      "base" in profile && profile.startFiles && (await takeItems(here, "settings", profile.items, signal));
    if (hasNewRole || settings || files === true) await server.reload(signal);
    const own = await readConfiguration(here, ask, profile.items);
    [this.had, this.filesDigest] = [
      own.items,
      filesDigestOf(await itemsOf(here, Object.keys(profile.items))),
    ];
    this.found = [
      ...(await this.ofMachine(own, profile, signal)),
      ...(typeof files === "string" ? [`the primary's files: ${files}`] : []),
      ...differences(own, profile, observer.pendingSettings, await localSettings(here)),
    ];
    // It comes last because the server may refuse the connection.
    if (synchronizes && this.missingSlots().length > 0) await this.hurrySlots(signal);
  }

  /** Resolves to whether the server must reload. Nobody should copy files with which the primary would not start. */
  private async takeFiles({ items, startFiles }: Profile, signal: AbortSignal): Promise<boolean> {
    const { account, paths, host } = this.server.here;
    const replaced = startFiles && (await takeItems(this.server.here, "files", items, signal));
    for (const [key, text] of Object.entries(replaced ?? {})) {
      const kept = join(paths.work, `${basename(key)}.former`);
      await account.write(kept, text);
      if (text !== (this.had[key] ?? text))
        eventReporter(EVENTS, host.log)("postgresql.file-replaced", { path: join(paths.data, key), kept });
    }
    return replaced !== undefined;
  }

  private async ofMachine(
    { written, items }: Configuration,
    { needs, icu }: Profile,
    signal: AbortSignal,
  ): Promise<readonly string[]> {
    const [{ here }, ask] = [this.server, this.server.asker(signal)];
    const [basis, atMs] = [JSON.stringify([written, items, needs, icu]), here.host.clock.nowMs()];
    if (this.looked?.basis === basis && atMs - this.looked.atMs < LOOK_AGAIN_MS) return [];
    const [own] = await ask<{ icu: string }>(`select ${ICU} as icu`);
    const [refusal] = (await checkSettings(here, signal)).refusals;
    const lacks = [
      ...(await lacksOf(here, needs, signal)),
      ...(icu && icu !== own?.icu
        ? ["the version of ICU that has sorted the indexes, so queries could miss rows"]
        : []),
      ...(refusal === undefined ? [] : [`a configuration with which it would start again: ${refusal}`]),
    ];
    this.looked = lacks.length === 0 ? { basis, atMs } : undefined;
    return lacks;
  }

  private missingSlots(): readonly string[] {
    const { subscribers } = this.server.observer.last ?? {};
    return this.known?.profile.failoverSlots.filter((name) => subscribers?.includes(name) !== true) ?? [];
  }

  /**
   * The process that synchronizes them pauses for up to 30 s. If it has ended, the postmaster starts another only when it wakes up, which takes a minute
   * or a new connection.
   */
  private async hurrySlots(signal: AbortSignal): Promise<void> {
    const askAnew = this.server.askerIn("postgres", signal);
    const workers = await askAnew<{ pid: number }>(
      "select pid from pg_stat_activity where backend_type = 'slotsync worker'",
    );
    for (const { pid } of workers) await this.server.here.account.kill(pid, "SIGHUP");
  }
}

export async function profileOf(
  here: Installation,
  source: CopySource,
  signal: AbortSignal,
): Promise<{ readonly profile: Profile; readonly digest: string }> {
  const query = `select convert_from(pg_read_binary_file('${PROFILE_FILE}'), 'SQL_ASCII')`;
  const text = await askPrimary(here, await routeTo(here, source, signal), query, signal);
  return { profile: JSON.parse(text) as Profile, digest: digestOf(text) };
}
