import { type Scene } from "@systole/sim";
export interface SceneAndSeed {
  readonly scene: Scene;
  readonly seed: number;
}
export declare function isSceneLine(line: string): boolean;
export declare function sceneLines({ scene, seed }: SceneAndSeed): readonly string[];
/** Reads the lines of a cluster. Throws an error that says what is missing or wrong. */
export declare function parseScene(lines: readonly string[]): SceneAndSeed;
//# sourceMappingURL=scene-lines.d.ts.map
