// The agent's replication slots. A primary has one for each other node, and a standby one for the log that is not archived. They only mark the log
// that is still needed: a standby streams without its slot, and so cannot fail for lack of it, unless it synchronizes failover slots.
//
// The agent drops only slots whose names it has noted. It bounds them itself, because max_slot_wal_keep_size would invalidate the operator's too.
import { join } from "node:path";
import { spaceAt } from "./data-directory.js";
import type { Installation, Paths } from "./installation.js";
import { REPLICATION_ROLE } from "./settings.js";
import type { Ask } from "./session.js";
import { walPath } from "./wal.js";

/** The share of the WAL's disk that one of the agent's slots may hold, unless the operator has set a limit. */
export const SLOT_SHARE = 0.25;

export const ARCHIVE_SLOT = "systole__archive";
export const IS_OWN = "(slot_name like 'systole\\_%' and slot_type = 'physical')";
/** Columns that only later versions have are read from the row as JSON. */
export const FAILS_OVER = "(to_jsonb(slot) ->> 'failover')::bool";
export const IS_SYNCED = "(to_jsonb(slot) ->> 'synced')::bool";
export const IS_SUBSCRIBED = `(not ${IS_OWN} and not temporary and wal_status <> 'lost' and to_jsonb(slot) ->> 'invalidation_reason' is null)`;

const IS_NOTED = "slot_name = any ($1) and slot_type = 'physical'";
/** The bytes of WAL that a slot holds. */
export const HELD = `(case when pg_is_in_recovery() then pg_last_wal_replay_lsn() else pg_current_wal_flush_lsn() end - restart_lsn)::float8`;

/** One that has had feedback would hold up VACUUM for ever. */
const DROP = `select pg_drop_replication_slot(slot_name) from pg_replication_slots where ${IS_NOTED} and not active
  and (restart_lsn is null or wal_status = 'lost' or slot_name <> all ($2)
    or coalesce(xmin, catalog_xmin) is not null and not exists (select from pg_replication_slots as slot where ${FAILS_OVER}))`;
const CREATE = `select pg_create_physical_replication_slot(name, true) from (select unnest($1) except select slot_name from pg_replication_slots) as wanted (name)
  limit current_setting('max_replication_slots')::int - (select count(*) from pg_replication_slots)`;
const ADVANCE = `select pg_replication_slot_advance(slot_name, '0/0'::pg_lsn + $2::numeric) from pg_replication_slots
  where slot_name = $1 and not active and restart_lsn - '0/0' < $2::numeric`;
const FLUSHED = `select split_part(application_name, '/', 1) as node, min(flush_lsn - '0/0')::float8 as position from pg_stat_replication
  where usename = '${REPLICATION_ROLE}' and flush_lsn is not null group by 1`;
/** One that is in use can be dropped next time. */
const GIVE_UP = `select case when active then pg_terminate_backend(active_pid)::text else pg_drop_replication_slot(slot_name)::text end
  from pg_replication_slots, pg_control_checkpoint() where ${IS_NOTED}`;
const KEEPS_MORE_THAN_SERVER = `redo_lsn - restart_lsn > greatest(pg_size_bytes(current_setting('wal_keep_size')), pg_size_bytes(current_setting('wal_segment_size')))`;
const EXCEEDS_LIMIT = `${HELD} > $2 and (select source = 'default' from pg_settings where name = 'max_slot_wal_keep_size')`;
const LARGEST_OF_OPERATOR = `select slot_name as name from pg_replication_slots
  where not (${IS_NOTED}) and ${HELD} > $2 order by ${HELD} desc limit 1`;
const DROP_SUPERSEDED = `select pg_drop_replication_slot(slot_name) from pg_replication_slots as slot
  where pg_is_in_recovery() and slot_name = any ($1) and not active and not ${IS_SYNCED}`;

/** `name`: of a node, or of its copy. */
export function slotOf(name: string): string {
  return `systole_${name
    .replace(/\/.*/, "")
    .toLowerCase()
    .replaceAll(/[^a-z0-9]/g, "_")
    .slice(0, 54)}`;
}

const notedFile = ({ work }: Paths): string => join(work, "slots");

/** The names that the agent has used for slots on this machine, or may use now. */
export async function ownSlots({ account, paths }: Installation): Promise<readonly string[]> {
  return (await account.textOf(notedFile(paths)))?.match(/^systole_\w+$/gm) ?? [];
}

/** `others`: the other nodes. A standby may still have slots for them from its time as the primary. */
export async function noteSlots(here: Installation, others: readonly string[]): Promise<void> {
  const names = new Set([...(await ownSlots(here)), ARCHIVE_SLOT, ...others.map(slotOf)]);
  await here.account.write(notedFile(here.paths), [...names].join("\n"));
}

/** Makes these the agent's only slots, as far as there is room. */
export async function keepSlots(here: Installation, ask: Ask, names: readonly string[]): Promise<void> {
  await ask(DROP, [await ownSlots(here), names]);
  if (names.length > 0) await ask(CREATE, [names]);
}

export async function advanceSlot(ask: Ask, name: string, position: number): Promise<void> {
  await ask(ADVANCE, [name, position]);
}

export async function advanceToStandbys(ask: Ask): Promise<void> {
  for (const { node, position } of await ask<{ node: string; position: number }>(FLUSHED))
    await advanceSlot(ask, slotOf(node), position);
}

/** The value of `synchronized_standby_slots`. A subscriber that got ahead of one of these standbys would miss rows after its promotion. */
export async function awaitedSlots(ask: Ask, standbys: readonly string[]): Promise<string> {
  const names = standbys.map(slotOf);
  await ask(CREATE, [names]);
  const rows = await ask<{ name: string }>(
    "select slot_name as name from pg_replication_slots where slot_name = any ($1) order by 1",
    [names],
  );
  return rows.map(({ name }) => name).join();
}

/** Drops the agent's slots that hold more than `mostBytes`, or else any log of their own. Resolves to whether the next checkpoint frees some. */
export async function giveUpLog(here: Installation, ask: Ask, mostBytes?: number): Promise<boolean> {
  const names = await ownSlots(here);
  const dropped = await (mostBytes === undefined
    ? ask(`${GIVE_UP} and ${KEEPS_MORE_THAN_SERVER}`, [names])
    : ask(`${GIVE_UP} and ${EXCEEDS_LIMIT}`, [names, mostBytes]));
  return dropped.length > 0;
}

/** A slot of the operator that holds more WAL than the agent's own may, as a sentence. Only the operator knows whether it is still needed. */
export async function whySlotFillsDisk(here: Installation, ask: Ask): Promise<string | undefined> {
  const { totalBytes } = await spaceAt(here, walPath(here.paths));
  const [slot] = await ask<{ name: string }>(LARGEST_OF_OPERATOR, [
    await ownSlots(here),
    totalBytes * SLOT_SHARE,
  ]);
  return (
    slot &&
    `the replication slot ${slot.name} holds more than a quarter of the disk in WAL; let its consumer catch up, or drop it with pg_drop_replication_slot`
  );
}

/** A former primary cannot synchronize a failover slot while it has its own of that name. */
export async function dropSuperseded(ask: Ask, ofPrimary: readonly string[]): Promise<void> {
  await ask(DROP_SUPERSEDED, [ofPrimary]);
}
