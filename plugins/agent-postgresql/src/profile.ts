// The primary describes in a file of its data directory what another copy needs to take its place. Standbys read that when its digest changes.
import { join } from "node:path";
import { isDeepStrictEqual } from "node:util";
import { pause, type CopyState } from "@systole/sdk";
import { checkSettings } from "./checks.js";
import { Chore } from "./chore.js";
import {
  type Configuration,
  readConfiguration,
  digestOf,
  filesDigestOf,
  itemsOf,
  partsOf,
} from "./configuration.js";
import type { Settings } from "./contract.js";
import { archivePaths, libraryPaths, type Needs, presentOf } from "./machine.js";
import { PROFILE_FILE } from "./primary-facts.js";
import type { Server } from "./server.js";
import { FAILS_OVER, IS_OWN, IS_SUBSCRIBED } from "./slots.js";
import { type Survey, survey, unloggedText } from "./survey.js";

export const ICU =
  "(select min(pg_collation_actual_version(oid)) from pg_collation where collname = 'und-x-icu')";

const FACTS = `select ${ICU} as icu, pg_snapshot_xmax(pg_current_snapshot()) || ' ' || (select count(*) from pg_snapshot_xip(pg_current_snapshot())) as commits,
  array(select slot_name::text from pg_replication_slots as slot where ${IS_SUBSCRIBED} and ${FAILS_OVER} order by 1) as "failoverSlots",
  array(select distinct plugin::text from pg_replication_slots where plugin is not null and not temporary order by 1) as plugins,
  (select coalesce(jsonb_object_agg(slot_name, coalesce(application_name, '')), '{}')
    from pg_replication_slots left join pg_stat_replication on pid = active_pid where ${IS_OWN}) as holders`;

/** After a survey of the catalogs, the next waits so many times as long as it took. */
const SURVEY_PAUSE = 30;
/** The first profile waits, because the address of a new primary needs the processor more. */
const FIRST_MS = 1000;
/** Files may be installed at any time. */
const LOOK_AGAIN_MS = 60_000;

export interface Profile extends Configuration {
  readonly needs: Needs;
  /** The files without which no server starts with these settings. Absent: the primary itself would not. */
  readonly startFiles?: readonly string[] | undefined;
  /** Its version, if a database uses it. */
  readonly icu?: string | undefined;
  readonly failoverSlots: readonly string[];
  /** By slot of the agent: the standby that uses it. Empty: none. */
  readonly holders: Settings;
}

type Facts = Pick<Profile, "icu" | "failoverSlots" | "holders"> & {
  readonly commits: string;
  readonly plugins: readonly string[];
};

/** What the files of the machine have shown, for the settings and catalogs in `basis`. */
interface Look extends Pick<Profile, "needs" | "startFiles"> {
  readonly basis: string;
  readonly atMs: number;
  readonly refusal: string | undefined;
}

/** For one term of a primary. */
export class ProfileWriter {
  /** Of the file. */
  digest: string | undefined;
  /** When that last changed. */
  changedAtMs = 0;
  private readonly chore = new Chore();
  private surveyed:
    | { readonly found: Survey; readonly commits: string; readonly nextAtMs: number }
    | undefined;
  private looked: Look | undefined;
  /** Those of the file. */
  private items: Settings | undefined;
  private isOutdated = true;
  private signature = "";

  constructor(private readonly server: Server) {}

  /** See `CopyState`. */
  unreplicated(): string | undefined {
    return this.surveyed && unloggedText(this.surveyed.found);
  }

  trouble(): string | undefined {
    const [{ refusal } = {}, { failure }] = [this.looked, this.chore];
    if (refusal !== undefined) return `after a restart it would not run, or not replicate: ${refusal}`;
    return failure && `the replicas cannot compare themselves with it: ${failure}`;
  }

  refresh(): Promise<void> {
    return this.chore.run((signal) => this.write(signal));
  }

  /** See `CopyState`. Empty until the profile has the present ones. Cheap enough for each inspection. */
  async shared(): Promise<Pick<CopyState, "settings" | "filesDigest">> {
    const [{ here, observer }, { items = {} }] = [this.server, this];
    const names = ["postgresql.auto.conf", ...Object.keys(partsOf(items).files)];
    const files = await Promise.all(names.map((name) => here.account.stat(join(here.paths.data, name))));
    const signature = [files.map((file) => file?.mtimeMs), observer.last?.subscribers].join();
    if (signature !== this.signature || this.isOutdated) {
      this.isOutdated = !isDeepStrictEqual(await itemsOf(here, Object.keys(items)), this.items);
      const isDue = signature !== this.signature || this.chore.failure === undefined;
      if (isDue && !this.chore.isRunning()) {
        this.signature = signature;
        void this.refresh();
      }
    }
    if (this.isOutdated || this.looked?.refusal !== undefined) return {};
    return { settings: partsOf(items).settings, filesDigest: filesDigestOf(items) };
  }

  private async write(signal: AbortSignal): Promise<void> {
    const [{ here }, ask] = [this.server, this.server.asker(signal)];
    if (this.digest === undefined) await pause(here.host.clock, FIRST_MS, signal);
    const configuration = await readConfiguration(here, ask, this.items);
    const { commits, plugins, icu, ...slots } = (await ask<Facts>(FACTS))[0] as Facts;
    const found = await this.survey(commits, signal);
    const { needs, startFiles } = await this.look(
      configuration,
      { ...found, libraries: [...found.libraries, ...plugins] },
      signal,
    );
    const profile: Profile = {
      ...configuration,
      ...slots,
      needs,
      startFiles,
      icu: found.providers.includes("i") ? icu : undefined,
    };
    // In ASCII, so that the encoding of no database matters.
    const text = JSON.stringify(profile).replaceAll(
      /[\u0080-\uffff]/g,
      (one) => `\\u${one.charCodeAt(0).toString(16).padStart(4, "0")}`,
    );
    await here.account.write(join(here.paths.data, PROFILE_FILE), text);
    if (this.digest !== digestOf(text))
      [this.digest, this.changedAtMs] = [digestOf(text), here.host.clock.nowMs()];
    this.items = configuration.items;
  }

  private async survey(commits: string, signal: AbortSignal): Promise<Survey> {
    const [{ clock }, last] = [this.server.here.host, this.surveyed];
    const sinceMs = clock.nowMs();
    if (last !== undefined && (last.commits === commits || sinceMs < last.nextAtMs)) return last.found;
    const found = await survey((database) => this.server.askerIn(database, signal));
    this.surveyed = { found, commits, nextAtMs: sinceMs + SURVEY_PAUSE * (clock.nowMs() - sinceMs) };
    return found;
  }

  /** A standby needs only those files that the primary has. */
  private async look(
    { written, items, access }: Configuration,
    found: Survey,
    signal: AbortSignal,
  ): Promise<Look> {
    const [{ here, observer }, last] = [this.server, this.looked];
    const [basis, atMs] = [JSON.stringify([written, items, access, found]), here.host.clock.nowMs()];
    if (last?.basis === basis && last.refusal === undefined && atMs - last.atMs < LOOK_AGAIN_MS) return last;
    const { refusals, files: named } = await checkSettings(here, signal, this.server.asker(signal));
    const [refusal] = refusals;
    const { dynamic_library_path: searchPath, archive_command: command = "" } = { ...written, ...items };
    const libraries = await Promise.all(found.libraries.map((name) => libraryPaths(here, name, searchPath)));
    const ofArchive = observer.last?.archives === true ? archivePaths(command) : [];
    // Each node may have a certificate of its own name.
    const preloaded = named.filter((path) => path.endsWith(".so"));
    const files = [...new Set([...preloaded, ...libraries.flat(), ...found.files, ...ofArchive])];
    const needs = await presentOf(here, { files, locales: found.locales }, signal);
    const startFiles = refusal === undefined ? named : undefined;
    return (this.looked = { basis, atMs, needs, refusal, startFiles });
  }
}
