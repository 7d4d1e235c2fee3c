// Buckets, and their objects. The node signs URLs with the key of who is logged in, and the browser uses them on the S3
// port: so rights, limits and the audit log are those of any client. Its helpers are those of page.js.
"use strict";

const kPageKeys = 200, kSharedS = 3600, kBucketsCounted = 50;

let place = { bucket: "", prefix: "" };  // Another object with each step: what comes late for the last one is dropped.
let bearer = "";                         // Without a session: the key that was typed in. It is kept nowhere else.

function tell(text, bad) {
  byId("buckets-note").textContent = text;
  byId("buckets-note").className = bad ? "bad" : "";
  byId("shared").hidden = true;
}

const telling = (work) => (event) => work(event).catch((error) => tell(error.message, true));

function action(className, text, work) {
  const button = make("button", className, text);
  button.type = "button";
  button.addEventListener("click", telling(work));
  return button;
}

function addEntry(...parts) {
  byId("entries").appendChild(make("li")).append(...parts);
}

async function askCluster(path, options) {
  const answer = await fetch(`/cluster/${path}`, { ...options, cache: "no-store" });
  const told = await answer.json();
  if (answer.status === 401 && !session?.user) byId("s3-login").hidden = false;
  if (!answer.ok) throw new Error(answer.status === 401 ? "Invalid access key or secret key." : told.error);
  return told;
}

async function presign(wanted) {
  if (/(^|\/)\.\.?(\/|$)/.test(wanted.key || "")) throw new Error("Browsers cannot access keys with . or .. segments.");
  const headers = { "X-CSRF-Token": session?.csrf_token || "none" };
  if (bearer) headers.Authorization = `Bearer ${bearer}`;
  const body = JSON.stringify({ expires_s: 60, ...wanted });
  return (await askCluster("presign", { method: "POST", headers, body })).url;
}

const textOf = (element, name) => element?.querySelector(name)?.textContent || "";

// Not fetch(), which tells nothing of how far an upload is.
async function askS3(wanted, file) {
  const url = await presign({ ...wanted, query: { ...wanted.query, "x-sandstore-page": "1" } });
  const request = new XMLHttpRequest();
  request.open(wanted.method || "GET", url);
  if (file) request.upload.onprogress = (sent) => tell(`${file.name}: ${bytes(sent.loaded)} of ${bytes(file.size)}`);
  await new Promise((done) => {
    request.onloadend = done;
    request.send(file);
  });
  if (request.status === 0) throw new Error(`${new URL(url).origin} is unreachable: check --s3-advertise.`);
  if (request.status >= 300) throw new Error(textOf(request.responseXML, "Message") || request.statusText);
  return request.responseXML;
}

// --- What is shown ---------------------------------------------------------------------------------------------------

async function showBuckets(here) {
  const buckets = await askCluster("buckets");
  if (here !== place) return;
  if (!buckets.length) tell("No buckets yet. Create one with: sandstore s3 mb s3://NAME");
  const counts = buckets.map(({ name }) => {
    const size = make("span", "fact");
    const count = async () => {
      const told = await askCluster(`buckets/${name}`);
      size.textContent = `${told.complete ? "" : "more than "}${whole.format(told.objects)} ` +
        `object${told.objects === 1 ? "" : "s"}, ${bytes(told.bytes)}` +
        (told.noncurrent_bytes ? `, and ${bytes(told.noncurrent_bytes)} in noncurrent versions` : "");
    };
    size.append(action("quiet", "Count", count));
    addEntry(action("place", name, () => go(name, "")), size);
    return count;
  });
  for (const count of counts.slice(0, kBucketsCounted)) if (here === place) await count();
}

function addObject({ bucket, prefix }, key, facts) {
  const name = key.slice(prefix.length);
  const download = async () => {
    const query = { "response-content-disposition": `attachment; filename*=UTF-8''${encodeURIComponent(name)}` };
    location.assign(await presign({ bucket, key, query }));
  };
  const share = async () => {
    byId("shared").value = await presign({ bucket, key, expires_s: kSharedS });
    tell(`Anyone with this link can read ${name} with your permissions for one hour:`);
    byId("shared").hidden = false;
    byId("shared").select();
  };
  addEntry(make("span", "", name), make("span", "fact", bytes(Number(textOf(facts, "Size")))),
    make("span", "fact", new Date(textOf(facts, "LastModified")).toLocaleString()),
    action("quiet", "Download", download), action("quiet", "Link", share));
}

async function showObjects(here) {
  byId("more").hidden = true;
  const query = { "list-type": "2", "encoding-type": "url", delimiter: "/", prefix: here.prefix,
    "max-keys": String(kPageKeys), "continuation-token": here.token };
  const page = await askS3({ bucket: here.bucket, query });
  if (here !== place) return;
  for (const found of page.querySelectorAll("CommonPrefixes")) {
    const prefix = decodeURIComponent(textOf(found, "Prefix"));
    addEntry(action("place", prefix.slice(here.prefix.length), () => go(here.bucket, prefix)));
  }
  for (const found of page.querySelectorAll("Contents")) {
    const key = decodeURIComponent(textOf(found, "Key"));
    if (key !== here.prefix) addObject(here, key, found);
  }
  if (!byId("entries").children.length) tell("No objects.");
  here.token = textOf(page, "NextContinuationToken");
  byId("more").hidden = !here.token;
  byId("upload").hidden = false;
}

async function go(bucket, prefix) {
  place = { bucket, prefix };
  const steps = bucket ? [bucket, ...prefix.split("/").slice(0, -1)] : [];
  const upTo = (index) => steps.slice(1, index + 1).map((step) => `${step}/`).join("");
  byId("buckets-title").replaceChildren(bucket ? action("place", "Buckets", () => go("", "")) : "Buckets",
    ...steps.flatMap((step, index) => [" / ", action("place", step, () => go(bucket, upTo(index)))]));
  byId("entries").replaceChildren();
  byId("more").hidden = byId("upload").hidden = true;
  byId("s3-login").hidden = Boolean(!bucket || session?.user || bearer);
  tell("");
  if (byId("s3-login").hidden) await (bucket ? showObjects(place) : showBuckets(place));
}

async function uploadFiles() {
  const { bucket, prefix } = place, files = [...byId("files").files];
  byId("files").value = "";
  for (const file of files) {
    const key = prefix + file.name;
    const there = await askS3({ bucket, query: { prefix: key, "max-keys": "1", "encoding-type": "url" } });
    if (decodeURIComponent(textOf(there, "Key")) === key && !confirm(`Replace ${key}?`)) continue;
    await askS3({ method: "PUT", bucket, key }, file);
  }
  await go(bucket, prefix);
}

byId("refresh").addEventListener("click", telling(() => go(place.bucket, place.prefix)));
byId("more").addEventListener("click", telling(() => showObjects(place)));
byId("upload").addEventListener("click", () => byId("files").click());
byId("files").addEventListener("change", telling(uploadFiles));
byId("s3-login").addEventListener("submit", telling((event) => {
  event.preventDefault();
  bearer = `${byId("s3-key").value.trim()}:${byId("s3-secret").value}`;
  byId("s3-secret").value = "";
  return go(place.bucket, place.prefix);
}));
document.addEventListener("serves-s3", telling(() => {
  byId("buckets").hidden = false;
  return go("", "");
}), { once: true });
