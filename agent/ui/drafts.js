// What the user has entered and not saved. A form is drawn from its draft and saved from it, never from the page.

/**
 * A Draft began as `base`, or is that of a new record. It is `value`, or `text` while the user edits it as JSON.
 * `theirs` is what a save has found in the primary datacenter while the page still had `replica`. `ui` has the state of
 * controls that are not saved, such as a search.
 * @typedef {{base?: any, value?: any, text?: string, touched?: boolean, theirs?: {record: any, replica: any},
 *   ui: Record<string, any>}} Draft
 */

/** @type {Map<string, Draft>} */
const drafts = new Map();

/** addressOf is the whole address, however it is spelled. @param {import("./route.js").Route} r */
export const addressOf = r => JSON.stringify([r.dc, r.page, r.name, [...r.query].sort()]);

/** draftOf is the draft of an address. @param {import("./route.js").Route} route */
export function draftOf(route) {
  const draft = drafts.get(addressOf(route)) ?? { ui: {} };
  drafts.set(addressOf(route), draft);
  return draft;
}

/** discard forgets the draft of an address. @param {import("./route.js").Route} route */
export const discard = route => void drafts.delete(addressOf(route));

/** keepOnly forgets all other drafts. @param {(draft: Draft) => any} wanted */
export function keepOnly(wanted) {
  for (const [address, draft] of drafts) if (!wanted(draft)) drafts.delete(address);
}

export const unsaved = () => [...drafts.values()].some(draft => draft.touched);
