// Parses haresources, which has one group in each line: `node resource resource …`. Pure. resolve-resource.ts finds the agents of the resources.
import { MAX_GROUPS, MAX_RESOURCES_OF_GROUP, type WrittenGroup } from "../cluster-settings.js";
import { isReadable, splitLines, splitWords, withoutComment, type Word } from "../config-file.js";
import { Problems, type Parsed } from "../problem.js";

const BLANKS = /[ \t]+/;

interface ContinuedLine {
  readonly words: readonly Word[];
}

/** Joins lines that end with a backslash. The words keep their positions. */
function joinLines(text: string, problems: Problems): ContinuedLine[] {
  const joined: ContinuedLine[] = [];
  let words: Word[] = [];
  for (const [index, raw] of splitLines(text).entries()) {
    const line = withoutComment(raw);
    const number = index + 1;
    if (!isReadable(line, number, problems)) continue;
    const continued = raw === line ? /\\([ \t]*)$/.exec(line) : null;
    const part = splitWords(line.slice(0, continued?.index), number, BLANKS);
    if (continued !== null && continued[1] !== "") {
      const message =
        "spaces follow the backslash at the end of this line, which heartbeat does not accept; delete them";
      problems.warning({ line: number, column: continued.index + 1 }, "haresources.stray-backslash", message);
    }
    const stray = part.find((word) => word.text.endsWith("\\"));
    if (stray !== undefined) {
      const message =
        "a backslash only continues a line if it is the last character; delete the text after it, or the backslash";
      problems.error(stray, "haresources.stray-backslash", message);
      part.splice(part.indexOf(stray), 1);
    }
    words.push(...part);
    if (continued === null) {
      joined.push({ words });
      words = [];
    }
  }
  joined.push({ words });
  return joined.filter((line) => line.words.length > 0);
}

/** Reports resources that are twice in one group, and groups with the same name. A resource may be in several groups. */
function checkRepetitions(lines: readonly WrittenGroup[], problems: Problems): void {
  const seen = new Map<string, Word>();
  for (const line of lines) {
    for (const [position, resource] of line.resources.entries()) {
      const earlier = seen.get(resource.text);
      if (earlier === undefined) {
        seen.set(resource.text, resource);
      } else if (position === 0) {
        const message = `"${resource.text}", the name of this group, is already in line ${earlier.line}; join the two lines, or begin this one with another resource`;
        problems.error(resource, "haresources.key-repeated", message);
      } else if (
        line.resources.indexOf(resource) > line.resources.findIndex(({ text }) => text === resource.text)
      ) {
        const message = `"${resource.text}" is twice in this group; delete one of the two`;
        problems.error(resource, "haresources.resource-repeated", message);
      }
    }
  }
}

/** Never throws. Does not check whether the nodes exist. */
export function parseHaResources(text: string, file: string): Parsed<readonly WrittenGroup[]> {
  const problems = new Problems(file);
  const lines: WrittenGroup[] = [];
  for (const { words } of joinLines(text, problems)) {
    const [node, ...resources] = words;
    const surplus = resources[MAX_RESOURCES_OF_GROUP];
    if (node === undefined) continue;
    if (resources.length === 0) {
      const message = "the line has no resource; write `NODE ADDRESS SERVICE …`";
      problems.error(node, "haresources.no-resource", message);
    } else if (surplus !== undefined) {
      problems.error(
        surplus,
        "haresources.too-many",
        `more than ${MAX_RESOURCES_OF_GROUP} resources in a group; split the group`,
      );
    } else if (lines.length >= MAX_GROUPS) {
      problems.error(node, "haresources.too-many", `more than ${MAX_GROUPS} groups; put some into one group`);
      break;
    } else {
      lines.push({ node: { ...node, text: node.text.toLowerCase() }, resources });
    }
  }
  checkRepetitions(lines, problems);
  if (lines.length === 0 && problems.found.length === 0) {
    const message = "the cluster has no resources; write e.g. `NODE 192.0.2.10/24/eth0 nginx`";
    problems.warning({ line: 0, column: 0 }, "haresources.empty", message);
  }
  return { value: lines, problems: problems.found };
}
