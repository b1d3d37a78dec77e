// Checks the names of units.

const SUFFIX = /\.(service|socket|mount|automount|swap|target|path|timer|slice)$/;
const CHARACTERS = /^[A-Za-z0-9:_.\\@][A-Za-z0-9:_.\\@-]*$/;
const MAX_CHARACTERS = 255;

type UnitName =
  | { readonly ok: true; readonly unit: string }
  | { readonly ok: false; readonly problem: string };

/** Checks a unit name. `nginx` means `nginx.service`. A template needs an instance, such as `openvpn@office`. */
export function unitName(text: string | undefined): UnitName {
  const unit = text === undefined || SUFFIX.test(text) ? text : `${text}.service`;
  if (unit === undefined || !CHARACTERS.test(unit) || unit.length > MAX_CHARACTERS || text === "") {
    return { ok: false, problem: `"${text ?? ""}" is not a unit name: write for example nginx.service` };
  }
  if (/@\.[a-z]+$/.test(unit)) {
    return {
      ok: false,
      problem: `${unit} is a template: add an instance, as in ${unit.replace("@.", "@NAME.")}`,
    };
  }
  return { ok: true, unit };
}
