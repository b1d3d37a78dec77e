// New keys for a running daemon: the keys that sign frames and the keys that seal them, as SIGHUP and `systole keys reload` read them again.
import { isSameData } from "@systole/core";
import { SystoleError, type Logger, errorText } from "@systole/core/ports";
import type { GoodConfig } from "../config/read-config.js";
import { CRC_ADVICE } from "../config/security.js";
import type { UsableKeys } from "../config/signing-keys.js";
import type { Answer, ClusterHandle } from "../control/cluster-handle.js";
import type { KeysRead } from "./configuration-change.js";

const SIGNING_PLUGIN = "auth-classic";

export class KeyReload {
  /** crc signed packets until now. It stays accepted while authkeys lists it, for nodes that do not sign with a key yet. */
  acceptsCrc: boolean;
  private signing: UsableKeys | undefined;

  /** `started`: the configuration that the daemon started with. */
  constructor(
    private readonly log: Logger,
    private readonly started: Pick<GoodConfig, "model" | "security">,
  ) {
    this.signing = started.model.plugins.find(({ use }) => use === SIGNING_PLUGIN)?.with as
      | UsableKeys
      | undefined;
    this.acceptsCrc = this.signing !== undefined && signsWithCrc(this.signing);
  }

  /** What `reload` would change, as a sentence. Undefined: nothing. */
  pending(handle: ClusterHandle, { signing, sealing }: KeysRead): string | undefined {
    const mode = handle.status().keys?.mode ?? "off";
    if ("mode" in sealing && sealing.mode !== mode)
      return `security.mode changed from ${mode} to ${sealing.mode}`;
    const inUse = this.signing;
    if (inUse === undefined || "refused" in signing) return undefined;
    const isSame = inUse.sign === signing.sign && isSameData(inUse.keys, signing.keys);
    return isSame ? undefined : "the keys that sign packets have changed";
  }

  /** Never rejects. Invalid keys change nothing; heartbeat would shut down. */
  async reload(handle: ClusterHandle, keys: KeysRead): Promise<Answer> {
    const signing = await this.reloadSigning(handle, keys.signing);
    const sealing = await this.reloadSealing(handle, keys.sealing);
    // Without sealing the answer does not mention it.
    const isSignedOnly =
      "mode" in keys.sealing &&
      keys.sealing.mode === "off" &&
      this.started.model.providers.sealer === undefined;
    const answers = [
      ...(signing === undefined ? [] : [signing]),
      ...(isSignedOnly && signing?.ok === true ? [] : [sealing]),
    ];
    return { ok: answers.every(({ ok }) => ok), reason: answers.map(({ reason }) => reason).join("; ") };
  }

  /** Answers and logs never contain text of the file. Undefined: frames are not signed. */
  private async reloadSigning(
    handle: ClusterHandle,
    renewed: KeysRead["signing"],
  ): Promise<Answer | undefined> {
    const { log } = this;
    if (!this.started.model.plugins.some(({ use }) => use === SIGNING_PLUGIN)) return undefined;
    try {
      if ("refused" in renewed) throw new SystoleError("AUTHKEYS_INVALID", renewed.refused);
      const { sign, keys } = renewed;
      const signsCrc = signsWithCrc(renewed);
      if (signsCrc && !this.started.security.allowsCrc)
        throw new SystoleError("AUTHKEYS_INVALID", `the new keys would sign with crc; ${CRC_ADVICE}`);
      const crcToo = !signsCrc && this.acceptsCrc && keys.some(({ method }) => method === "crc");
      await handle.renewKeys({ use: SIGNING_PLUGIN, with: { sign, keys, ...(crcToo && { crcToo }) } });
      this.signing = renewed;
      this.acceptsCrc = signsCrc || crcToo;
      log.info("daemon.keys.renewed", { sign, accepted: keys.map(({ index }) => index) });
      if (crcToo) {
        const advice =
          "when every node signs with a key, remove the crc line and run `systole keys reload`; until then anybody can forge messages";
        log.warn("daemon.keys.crc-believed", { advice });
      }
      const numbers = keys.map(({ index }) => index).join(", ");
      return { ok: true, reason: `this node signs packets with key ${sign}, and accepts ${numbers}` };
    } catch (error) {
      const reason = errorText(error);
      log.error("daemon.keys.kept", {
        reason,
        advice: "the daemon keeps the old keys; correct the new ones and run `systole keys reload`",
      });
      return { ok: false, reason: `the keys that sign packets were not changed: ${reason}` };
    }
  }

  /** Reads the keys that seal again, and takes over the mode of systole.yaml. */
  private async reloadSealing(handle: ClusterHandle, read: KeysRead["sealing"]): Promise<Answer> {
    const answer = await this.changeSealing(handle, read);
    if (answer.ok && handle.status().keys !== undefined)
      this.log.info("daemon.sealing.reloaded", { reason: answer.reason });
    if (!answer.ok) this.log.warn("daemon.sealing.kept", { reason: answer.reason });
    return answer;
  }

  private async changeSealing(handle: ClusterHandle, read: KeysRead["sealing"]): Promise<Answer> {
    if ("refused" in read) return { ok: false, reason: read.refused };
    const { mode } = read;
    if (mode !== "enforce" && this.started.model.providers.authenticator === undefined) {
      const reason = `mode ${mode} needs signed packets too, and this daemon started without authkeys; write that file and restart`;
      return { ok: false, reason };
    }
    return handle.changeKeys({ kind: "reload", mode });
  }
}

function signsWithCrc({ sign, keys }: UsableKeys): boolean {
  return keys.some(({ index, method }) => index === sign && method === "crc");
}
