// Carries out the engine's calls to witnesses: reads a register, applies the rules of a voter, and writes it back unless another node was faster. A
// witness sees terms and the names of voters. The record is compressed, and encrypted with AES-GCM.
import { encodeVoter, voterOf } from "../engine/consensus/read-voter.js";
import { newVoter, type Proposal, type Voter } from "../engine/consensus/rules.js";
import { calledWitness, type WitnessAnswer, type WitnessCall } from "../engine/consensus/witnesses.js";
import { RECORD_LIMITS } from "../engine/limits.js";
import { asciiJson, text as readText } from "../engine/read-json.js";
import { voterId } from "../engine/record/voters.js";
import { type Clock, parsedJson, type WitnessRegister } from "../ports/index.js";
import { boundedCall, reasonOf } from "./plugin-call.js";
import { through } from "./byte-streams.js";

const BOUNDS = { deadlineMs: RECORD_LIMITS.witnessCallMs, releaseMs: 1000 } as const;
const ATTEMPTS = 5;
const NONCE_BYTES = 12;
const ID_CHARACTERS = 8;

type Key = Awaited<ReturnType<typeof crypto.subtle.importKey>>;

export class WitnessVoters {
  constructor(
    private readonly registers: readonly WitnessRegister[],
    private readonly clock: Clock,
    private readonly ended: AbortSignal,
  ) {}

  /** Never rejects. */
  async call(witness: string, call: unknown): Promise<WitnessAnswer> {
    const register = this.registers.find(({ name }) => name === witness);
    if (register === undefined) return { failure: "it is not configured" };
    let answer: WitnessAnswer = { failure: `no answer within ${BOUNDS.deadlineMs} ms` };
    const outcome = await boundedCall(this.clock, BOUNDS, this.ended, async (signal) => {
      answer = await exchange(register, call as WitnessCall<unknown>, signal);
    });
    return outcome.kind === "failed" ? { failure: reasonOf(outcome.error) } : answer;
  }
}

async function exchange(
  register: WitnessRegister,
  call: WitnessCall<unknown>,
  signal: AbortSignal,
): Promise<WitnessAnswer> {
  const secret = (await register.secret?.()) ?? new TextEncoder().encode(call.secret);
  const digest = await crypto.subtle.digest("SHA-256", Uint8Array.from(secret));
  const key = await crypto.subtle.importKey("raw", digest, "AES-GCM", false, ["encrypt", "decrypt"]);
  const sealed = { report: call.report, ...(await converted(call, (value) => encrypted(value, key))) };
  const open = (text: string): Promise<unknown> =>
    decrypted(text, key).catch((cause: unknown) => {
      // A node that has lost its state has lost the secret with it, and gets both from a peer.
      if (register.secret === undefined) return undefined;
      throw new Error("its record was encrypted with another secret; give every node the same one", {
        cause,
      });
    });
  for (let attempt = 0; attempt < ATTEMPTS; attempt += 1) {
    const read = await register.read(signal);
    if (read === "unsupported") return { failure: "it keeps only leases; update it", isUnsupported: true };
    const stored =
      read.text === undefined ? undefined : voterOf(readText)(parsedJson(read.text), "what it stores");
    const voter: Voter<string> = calledWitness(
      stored ?? newVoter(crypto.randomUUID().slice(0, ID_CHARACTERS)),
      sealed,
    );
    const answer = {
      voter: { ...voter, id: voterId(register.name, voter.id), ...(await converted(voter, open)) },
    };
    if (
      voter === stored ||
      (await register.write(asciiJson(encodeVoter(voter, (text) => text)), read.version, signal))
    )
      return answer;
  }
  return { failure: "other nodes keep writing to it" };
}

type Proposals<Value> = Pick<Voter<Value>, "accepted" | "committed">;

async function converted<From, To>(
  both: Proposals<From>,
  convert: (value: From) => Promise<To>,
): Promise<Proposals<To>> {
  const one = async (proposal: Proposal<From> | undefined): Promise<Proposal<To> | undefined> =>
    proposal && { ...proposal, value: await convert(proposal.value) };
  const committed = await one(both.committed);
  return { committed, accepted: both.accepted === both.committed ? committed : await one(both.accepted) };
}

async function encrypted(value: unknown, key: Key): Promise<string> {
  const iv = crypto.getRandomValues(new Uint8Array(NONCE_BYTES));
  const packed = await through(
    new TextEncoder().encode(JSON.stringify(value)),
    new CompressionStream("gzip"),
  );
  const sealed = new Uint8Array(await crypto.subtle.encrypt({ name: "AES-GCM", iv }, key, packed));
  return new Uint8Array([...iv, ...sealed]).toBase64();
}

async function decrypted(text: string, key: Key): Promise<unknown> {
  const bytes = Uint8Array.fromBase64(text);
  const packed = await crypto.subtle.decrypt(
    { name: "AES-GCM", iv: bytes.slice(0, NONCE_BYTES) },
    key,
    bytes.slice(NONCE_BYTES),
  );
  return JSON.parse(
    new TextDecoder().decode(await through(new Uint8Array(packed), new DecompressionStream("gzip"))),
  );
}
