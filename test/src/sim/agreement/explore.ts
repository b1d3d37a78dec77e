// Visits every state that three voters can reach with the real rules of consensus, within bounds. Whatever was sent stays in the network, and each
// voter may act on any of it at any time, or never: that covers lost, repeated and reordered messages.
import { Random } from "@systole/sim";
import { bundled } from "../from-source.js";

const LONGEST_PATH = 50;

interface Proposal {
  readonly era: number;
  readonly term: number;
  readonly version: number;
  readonly voters: Voters | undefined;
  /** The proposals from which it is derived, and itself. */
  readonly value: string;
}
interface Voter {
  readonly id: string;
  readonly term: number;
  readonly vote: string;
  readonly accepted?: Proposal;
  readonly committed?: Proposal;
}
type Voters = Readonly<Record<string, number>>;

interface Rules {
  compare(one: Proposal, other?: Proposal): number;
  reportOf(voter: Voter): Voter;
  castVote(voter: Voter, report: object): Voter;
  campaign(voter: Voter, fetched?: Proposal): Voter;
  accept(voter: Voter, proposal: Proposal): Voter;
  learn(voter: Voter, proposal: Proposal): Voter;
  commit(voter: Voter, reports: readonly object[]): Voter;
  propose(candidate: object, derive: (last: string) => string, voters?: Voters): Voter;
}

/** Loads rules.ts. `flaws`: texts in it, each with what replaces it. */
export async function loadRules(flaws: Readonly<Record<string, string>> = {}): Promise<Rules> {
  const transform = (whole: string, id: string): string =>
    Object.entries(id.endsWith("rules.ts") ? flaws : {}).reduce((code, [sound, flawed]) => {
      if (!code.includes(sound)) throw new Error(`rules.ts no longer contains ${sound}`);
      return code.replace(sound, flawed);
    }, whole);
  const source = await bundled("core/src/engine/consensus/rules.ts", [{ name: "flaw", transform }]);
  return (await import(`data:text/javascript,${encodeURIComponent(source)}`)) as Rules;
}

export interface Bounds {
  readonly campaigns: number;
  readonly proposals: number;
  /** One letter for each of a, b and c; x is dead. The first are the voters at the beginning; a leader may change to any of the others. */
  readonly voters: readonly string[];
  /** What may happen once. The last two break the duties of the caller. */
  readonly fault?: "restart" | "lost disk" | "lost disk with the same id" | "report before the disk";
}

/** Voters, reports and proposals are numbered, so that states are short. */
interface State {
  readonly voters: readonly number[];
  /** 1: the voter has campaigned for its term since it started. */
  readonly standing: readonly number[];
  readonly reports: readonly number[];
  readonly proposals: readonly number[];
  readonly committed: readonly number[];
  readonly campaigns: number;
  readonly hasFailed: boolean;
}

class Numbered<Item> {
  private readonly items: Item[] = [];
  private readonly numbers = new Map<string, number>();

  private readonly known = new Map<Item, number>();

  constructor(private readonly textOf: (item: Item) => string = JSON.stringify) {}

  of(item: Item): number {
    const number = this.known.get(item) ?? this.numbers.get(this.textOf(item));
    if (number !== undefined) return number;
    this.numbers.set(this.textOf(item), this.items.length);
    this.known.set(item, this.items.length);
    return this.items.push(item) - 1;
  }

  readonly at = (number: number): Item => this.items[number] as Item;

  addTo(set: readonly number[], item: Item | undefined): readonly number[] {
    const number = item && this.of(item);
    return typeof number !== "number" || set.includes(number)
      ? set
      : [...set, number].toSorted((one, other) => one - other);
  }
}

export function explore(
  rules: Rules,
  bounds: Bounds,
): { readonly states: number; readonly violation?: string } {
  const model = new Model(rules, bounds);
  const visited = new Set<string>();
  const open = [model.first()];
  for (let state = open.pop(); state !== undefined; state = open.pop()) {
    const violation = model.violation(state);
    if (violation !== undefined) return { states: visited.size, violation };
    for (const next of [0, 1, 2].flatMap((index) => model.next(state, index))) {
      const { size } = visited;
      if (visited.add(Object.values(next).join(" ")).size > size) open.push(next);
    }
  }
  return { states: visited.size };
}

/** Follows random paths through the same states, which finds a deep violation sooner. */
export function findViolation(rules: Rules, bounds: Bounds, paths: number): string | undefined {
  const [model, random] = [new Model(rules, bounds), new Random(1)];
  for (let path = 0; path < paths; path += 1) {
    let state = model.first();
    for (let step = 0; step < LONGEST_PATH; step += 1) {
      const { campaigns, hasFailed } = state;
      const spends = random.chance(0.2);
      const choices = model
        .next(state, random.below(3))
        .filter((one) => spends || (one.campaigns === campaigns && one.hasFailed === hasFailed));
      if (choices.length > 0) state = random.pick(choices);
    }
    const violation = model.violation(state);
    if (violation !== undefined) return violation;
  }
  return undefined;
}

class Model {
  private readonly voters = new Numbered<Voter>(
    ({ id, term, vote, accepted, committed }) =>
      `${id}${term}${vote} ${accepted && this.proposals.of(accepted)} ${committed && this.proposals.of(committed)}`,
  );
  private readonly reports = new Numbered<Voter>(
    ({ id, term, vote, accepted }) =>
      `${id}${term}${vote} ${accepted?.era} ${accepted?.term} ${accepted?.version}`,
  );
  private readonly proposals = new Numbered<Proposal>();
  private readonly choices: readonly Voters[];

  constructor(
    private readonly rules: Rules,
    private readonly bounds: Bounds,
  ) {
    this.choices = bounds.voters.map((ids) => Object.fromEntries([...ids].map((id) => [id, 1])));
  }

  first(): State {
    const [voters] = this.choices;
    const first = { era: 1, term: 0, version: 0, voters, formerVoters: voters, value: "" };
    const known = [this.proposals.of(first)];
    return {
      voters: [..."abc"].map((id) =>
        this.voters.of({ id, term: 0, vote: "", accepted: first, committed: first }),
      ),
      standing: [0, 0, 0],
      reports: [],
      proposals: known,
      committed: known,
      campaigns: 0,
      hasFailed: false,
    };
  }

  violation(state: State): string | undefined {
    const proposals = state.proposals.map(this.proposals.at);
    if (
      proposals.some((one) =>
        proposals.some((other) => one !== other && this.rules.compare(one, other) === 0),
      )
    )
      return "two proposals have one position";
    if (proposals.some(({ voters = {} }) => "x" in voters))
      return "the cluster depends on a voter that never answers";
    const isForgotten = (done: Proposal): boolean =>
      proposals.some((one) => this.rules.compare(one, done) > 0 && !one.value.startsWith(done.value));
    return state.committed.map(this.proposals.at).some(isForgotten)
      ? "a committed value is forgotten"
      : undefined;
  }

  next(state: State, index: number): readonly State[] {
    const { rules, bounds } = this;
    const voter = this.voters.at(state.voters[index] ?? 0);
    const [reports, proposals] = [state.reports.map(this.reports.at), state.proposals.map(this.proposals.at)];
    const candidate = { voter, reports, campaignTerm: state.standing[index] === 1 ? voter.term : undefined };
    const derive = (last: string): string => `${last}${voter.id}${voter.term}${state.hasFailed ? "'" : ""};`;
    const after = (results: readonly Voter[]): State[] =>
      [...new Set(results)].filter((one) => one !== voter).map((one) => this.saved(state, index, one));
    // Knowing of a commit matters only to a voter that proposes, so the others need not learn it in a step of its own.
    const informed = state.committed.map((number) => rules.learn(voter, this.proposals.at(number)));
    const heard = after([
      ...reports.map((report) => rules.castVote(voter, report)),
      ...proposals.map((proposal) => rules.accept(voter, proposal)),
      ...informed.filter(({ accepted }) => accepted && rules.compare(accepted, voter.accepted) !== 0),
    ]);
    const wanted = proposals.length > bounds.proposals ? [] : [undefined, ...this.choices.slice(1)];
    const proposed = after(
      [...new Set([voter, ...informed])].flatMap((one) =>
        wanted
          .map((voters) => rules.propose({ ...candidate, voter: one }, derive, voters))
          .filter((result) => result !== one),
      ),
    );
    // Voters that the bounds treat alike are interchangeable until the first campaign.
    const isTwin =
      state.campaigns === 0 &&
      !state.hasFailed &&
      index > 0 &&
      this.choices.every((one) => one[voter.id] === one["a"]);
    const fetched = state.campaigns < bounds.campaigns && !isTwin ? proposals : [];
    const begun = { standing: state.standing.with(index, 1), campaigns: state.campaigns + 1 };
    const campaigns = after(fetched.map((one) => rules.campaign(voter, one))).map((one) => ({
      ...one,
      ...begun,
    }));
    const usual = [...campaigns, ...heard, ...proposed];
    if (state.hasFailed || bounds.fault === undefined) return usual;
    const restarted = { standing: state.standing.with(index, 0), hasFailed: true };
    const emptied = (id: string): State[] => [
      { ...state, voters: state.voters.with(index, this.voters.of({ id, term: 0, vote: "" })) },
    ];
    const failed = {
      // A proposal is sent before it is on the disk. Any other restart only takes choices away.
      restart: () => proposed.map((one) => ({ ...state, proposals: one.proposals })),
      "lost disk": () => emptied(voter.id.toUpperCase()),
      "lost disk with the same id": () => emptied(voter.id),
      "report before the disk": () => heard.map((one) => ({ ...one, voters: state.voters })),
    }[bounds.fault]();
    return [...usual, ...failed.map((one) => ({ ...one, ...restarted }))];
  }

  /** The voter saves its new state, and sends all of it. */
  private saved(state: State, index: number, voter: Voter): State {
    const isSameTerm = this.voters.at(state.voters[index] ?? 0).term === voter.term;
    const reports = this.reports.addTo(state.reports, this.rules.reportOf(voter));
    const { committed } = this.rules.commit(voter, reports.map(this.reports.at));
    return {
      ...state,
      voters: state.voters.with(index, this.voters.of(voter)),
      standing: isSameTerm ? state.standing : state.standing.with(index, 0),
      reports,
      proposals: this.proposals.addTo(state.proposals, voter.accepted),
      committed: this.proposals.addTo(state.committed, committed),
    };
  }
}
