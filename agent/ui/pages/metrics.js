// What the operator's Prometheus knows about a service, read through the agent (ui_config.metrics_proxy).
import { empty, h } from "../dom.js";

const minutes = 15,
  width = 600,
  height = 90;

// Envoy counts by the listener. These are where callers come in, and not what the service itself calls.
const inwards = name => `local_cluster=${name},envoy_http_conn_manager_prefix=~"public_listener|ingress_upstream_.*"`;
const carried = name => `local_cluster=${name},envoy_tcp_prefix=~"public_listener|ingress_upstream_.*"`;
const builtIn = name => `local_cluster=${name},service="local"`;

/**
 * The charts, with what Envoy and the built-in proxy report about callers of a service.
 * @type {Record<string, [label: string, metrics: (name: string) => string[]]>}
 */
const charts = {
  requests: [
    "Requests per second",
    name => [`envoy_http_downstream_rq_total{${inwards(name)}}`, `concord_sidecar_requests_total{${builtIn(name)}}`],
  ],
  errors: [
    "Requests per second that failed (5xx)",
    name => [
      `envoy_http_downstream_rq_xx{${inwards(name)},envoy_response_code_class="5"}`,
      `concord_sidecar_requests_total{${builtIn(name)},code="5xx"}`,
    ],
  ],
  connections: [
    "New connections per second, without HTTP",
    name => [`envoy_tcp_downstream_cx_total{${carried(name)}}`, `concord_sidecar_connections_total{${builtIn(name)}}`],
  ],
};

/** queries are the paths that read the charts of a service. @param {string} name */
export const queries = name =>
  Object.fromEntries(
    Object.entries(charts).map(([id, [, metrics]]) => {
      const rates = metrics(JSON.stringify(name)).map(m => `rate(${m}[2m])`),
        query = `sum(${rates.join(" or ")})[${minutes}m:15s]`;
      return [id, "/v1/internal/ui/metrics-proxy/api/v1/query?" + new URLSearchParams({ query })];
    }),
  );

/** metrics draws the charts. @param {import("../app.js").View} view */
export const metrics = ({ data }) =>
  h(
    "div",
    { class: "charts" },
    Object.entries(charts).map(([id, [label]]) => [
      h("h2", {}, label),
      chart(data[id]?.data?.result?.[0]?.values, label),
    ]),
  );

/** chart draws pairs of a time and a value. @param {[number, string][] | undefined} values @param {string} label */
function chart(values, label) {
  if (!values?.length) return empty("Prometheus has no such metric of this service.");
  const numbers = values.map(([, v]) => Number(v) || 0),
    most = Math.max(...numbers) || 1,
    begin = values[0][0],
    span = values[values.length - 1][0] - begin || 1;
  const points = values.map(
    ([t], i) => (((t - begin) / span) * width).toFixed(1) + "," + (height * (1 - numbers[i] / most)).toFixed(1),
  );
  const now = Number(numbers[numbers.length - 1].toPrecision(3)),
    says = `now ${now}, at most ${Number(most.toPrecision(3))} in ${minutes} minutes`;
  const box = svg("svg", { viewBox: `0 -3 ${width} ${height + 6}`, role: "img", "aria-label": label + ": " + says });
  box.append(svg("polyline", { points: points.join(" ") }));
  return h("figure", {}, box, h("figcaption", { class: "soft" }, says));
}

function svg(name, attributes) {
  const e = document.createElementNS("http://www.w3.org/2000/svg", name);
  for (const [key, value] of Object.entries(attributes)) e.setAttribute(key, value);
  return e;
}
