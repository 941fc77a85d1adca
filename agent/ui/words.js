// Numbers, times and names in words.

/**
 * own looks up what may be any text, such as a name from the cluster. Without it, "constructor" is in every object.
 * @param {Record<string, any> | null | undefined} map
 * @param {string | null | undefined} key
 */
export const own = (map, key) => (map && key && Object.hasOwn(map, key) ? map[key] : undefined);

/** count says how many there are. @param {number} n @param {string} one @param {string} [many] */
export const count = (n, one, many = one + "s") => n.toLocaleString("en") + " " + (n === 1 ? one : many);

/**
 * shown says how many rows a search has found.
 * @param {any[]} rows
 * @param {any[]} all
 * @param {string} one
 * @param {string} [many]
 */
export const shown = (rows, all, one, many) =>
  (rows.length === all.length ? "" : rows.length + " of ") + count(all.length, one, many);

/** milliseconds reads a duration such as 1m2.5s. @param {string} text */
const milliseconds = text =>
  Math.round(
    [...text.matchAll(/([\d.]+)(ms|µs|us|ns|h|m|s)/g)].reduce(
      (sum, [, n, unit]) => sum + Number(n) * { h: 3.6e6, m: 6e4, s: 1e3, ms: 1, µs: 1e-3, us: 1e-3, ns: 1e-6 }[unit],
      0,
    ),
  );

/** contact says when the leader heard from a server. @param {{LastContact: string}} server */
export const contact = ({ LastContact }) => (LastContact === "never" ? "never" : milliseconds(LastContact) + " ms ago");

/** plain writes a number for people: 12,345. @param {number} n */
export const plain = n => n.toLocaleString("en");

/** hostPort is an address with its port, if it has one. @param {string} host @param {number} [port] */
export const hostPort = (host, port) => (!port ? host : host?.includes(":") ? `[${host}]:${port}` : `${host}:${port}`);

/** age says how long ago a time was. The browser's clock may lag. @param {string} time */
function age(time) {
  const minutes = Math.floor((Date.now() - Date.parse(time)) / 60000);
  if (minutes < 1) return "under a minute";
  if (minutes < 120) return count(minutes, "minute");
  return minutes < 48 * 60 ? count(Math.floor(minutes / 60), "hour") : count(Math.floor(minutes / 1440), "day");
}

export const ago = time => age(time) + " ago";

/** lasting follows a status, if it is known since when it holds. @param {string} [since] */
export const lasting = since => (since ? "for " + age(since) : "");

const clock = new Intl.DateTimeFormat("en", { timeStyle: "medium", hourCycle: "h23" });
const calendar = new Intl.DateTimeFormat("en", { month: "short", day: "numeric" });

/** moment writes a time in the user's zone. @param {string} time */
export const moment = time => calendar.format(new Date(time)) + ", " + clock.format(new Date(time));
