import type { GroupSpec, PlacementConstraint } from "@systole/core/ports";
import { type GroupPlace, type Random, type Scene, type Surroundings } from "@systole/sim";
/** Chooses a cluster without placement rules. `count`: the number of nodes, by default two, three or five; with a majority at least three. */
export declare function randomScene(random: Random, count?: number): Scene;
/** Returns the scene without its last node; undefined if it already has the fewest nodes possible. */
export declare function smallerScene(scene: Scene): Scene | undefined;
/** Chooses a cluster with placement rules that do not contradict each other. */
export declare function placedScene(random: Random): Scene;
/** Chooses a cluster that `init` and `join` make. Some have got a witness or a second group since. */
export declare function initScene(random: Random): Scene;
export declare const NAMES: readonly [
  "alpha",
  "bravo",
  "charlie",
  "delta",
  "echo",
  "foxtrot",
  "golf",
  "hotel",
  "india",
];
export declare const ADDRESS: {
  readonly agent: "ipaddr";
  readonly tellsElsewhere: true;
  readonly canProbe: true;
  readonly isAddress: true;
  readonly canHandOver: true;
};
export declare const AROUND: readonly Surroundings[];
export declare function groupsOf(random: Random, nodes: readonly string[]): readonly GroupSpec[];
export declare const COUNTS: readonly [3, 3, 3, 3, 3, 3, 5, 5, 5, 9];
export declare const CLONES: readonly string[];
/** Services that may run on two nodes during a planned change. */
export declare const STATELESS: readonly string[];
export declare const PROMOTABLE = "store";
export declare function placementOf(random: Random, key: string, nodes: readonly string[]): GroupPlace;
export declare function constraintOf(random: Random, groups: readonly GroupSpec[]): PlacementConstraint;
//# sourceMappingURL=random-scenes.d.ts.map
