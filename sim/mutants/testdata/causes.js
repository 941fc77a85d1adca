// Reads a page as its own script does, and prints what keeps a reader from checking its violation: causes.js PAGE.
"use strict";
const { readFileSync } = require("node:fs");
const { gunzipSync } = require("node:zlib");

const page = readFileSync(process.argv[2], "utf8");
const script = /globalThis\.TraceViewer = \(\(\) => \{(.*)return TraceViewer;/s.exec(page)[1];
const { Trace, Causes } = new Function(`${script} return { Trace, Causes };`)();
const trace = new Trace(JSON.parse(gunzipSync(Buffer.from(/atob\("([^"]*)"\)/.exec(page)[1], "base64")).toString()));

/** @type {(what: string, step: any) => void} */
const report = (what, step) => console.log(what, step ? JSON.stringify(step.event).slice(0, 300) : "");

function checkSteps() {
  const changes = step => step.before !== step.after || step.beliefs;
  const uncaused = trace.steps.find(step => step.kind === "state" && step.previous && changes(step));
  if (uncaused) report("a state changes without an input:", uncaused);
  const unsent = trace.steps.find(step => step.kind === "deliver" && !step.message);
  if (unsent) report("a message arrives that was not sent:", unsent);
}

function checkViolation(violation) {
  const causes = new Causes(trace, violation), key = causes.key(Infinity), text = violation.event.text;
  const banner = /<div class="verdict bad">(.*?)<\/div>/s.exec(page)?.[1] ?? "";
  if (/\.go:\d/.test(text) && !/^core: |runtime error/.test(text)) report("the violation names source files:", violation);
  for (const id of banner.match(/[0-9a-f]{8}(-[0-9a-f]{4}){3}-[0-9a-f]{12}/g) ?? []) {
    if (!text.includes(id)) report(`the banner has ${id} where the diagram has a name:`, violation);
  }
  if (!causes.anchors.length) report("no step shows the violation:", violation);
  if (!causes.anchors.some(step => key.includes(step))) report("the key causes lack the last step:", violation);
  const hasMessage = steps => steps.some(step => step.message);
  if (hasMessage(causes.past) && !hasMessage(key)) report("the key causes have no message:", violation);
  for (const node of causes.about.nodes) {
    const shown = step => step.node === node || [step.message?.send.node, step.message?.send.peer].includes(node);
    if (!key.some(shown)) report(`the key causes lack ${node}:`, violation);
  }
}

checkSteps();
if (trace.violation) checkViolation(trace.violation);
else report("there is no violation");
