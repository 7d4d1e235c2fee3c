// The list of buckets, and the choice between the pages of one bucket.
import { call, get, may, session } from "./api.js";
import { setVersioning, settingsView } from "./bucket_settings.js";
import { h } from "./dom.js";
import { time } from "./format.js";
import { checkbox, dialog, field, input } from "./forms.js";
import { bytesOf, withQuery } from "./names.js";
import { notificationsView } from "./notifications.js";
import { folderHeading, folderPage, objectPage } from "./objects.js";
import { PAGE_ROWS, pager } from "./paging.js";
import { replicationView } from "./replication.js";
import { href, navigate } from "./router.js";
import { bucketTabs, bucketUrl, findBucket, tag, textTag } from "./s3.js";
import { versionsPage } from "./versions.js";
import { badge, blank, button, heading, named, table } from "./widgets.js";
/** @import { Bucket } from "./s3.js" */

const TABS = [
  { title: "Replication", view: replicationView },
  { title: "Notifications", view: notificationsView },
  { title: "Settings", view: settingsView },
];

async function createBucket() {
  const name = input("", { required: true, pattern: "[a-z0-9][a-z0-9.\\-]{1,61}[a-z0-9]" });
  const versioning = checkbox(false);
  const directory = input("", { pattern: "/.*" });
  let created = "";
  const isDone = await dialog({
    title: "Create bucket",
    body: [
      field("Name", name, "3 to 63 lowercase letters, digits, dots and hyphens."),
      may("s3:PutBucketVersioning") && field("Keep earlier versions of objects", versioning),
      session.me?.administrator &&
        field("Serve a directory", directory, "Optional: the path of an existing folder, whose files are the objects."),
    ],
    submit: "Create",
    action: async () => {
      if (directory.value && versioning.checked) throw new Error("A bucket that serves a directory keeps no versions.");
      const body = directory.value && tag("CreateBucketConfiguration", textTag("Directory", directory.value));
      // If only the second call fails, submitting again must not repeat the first.
      if (created !== name.value) await call("PUT", bucketUrl(name.value), { headers: { "If-None-Match": "*" }, body });
      created = name.value;
      if (versioning.checked) await setVersioning(created, true);
    },
  });
  if (created) await navigate(href(isDone ? `buckets/${created}/` : "buckets"));
}

/** @type {import("./router.js").Page} */
async function bucketList(route) {
  /** @type {{buckets: Bucket[], next: string | null}} */
  const { buckets, next } = await get(
    withQuery("/api/buckets", { after: route.query.page, limit: PAGE_ROWS }),
    route.signal,
  );
  return [
    heading("Buckets", [], may("s3:CreateBucket") && button("Create bucket", createBucket, { kind: "primary" })),
    h(
      "div",
      "card",
      table(
        "Buckets",
        buckets,
        [
          { title: "Name", cell: ({ name }) => named("bucket", name, href(`buckets/${name}/`)) },
          { title: "Versioning", cell: ({ versioning }) => badge(versioning, versioning === "enabled" ? "good" : "") },
          { title: "Created", cell: (bucket) => time(bucket.created_at_ms), style: "number wide-only" },
        ],
        blank("No buckets", may("s3:CreateBucket") ? "Create one to store objects." : "You have access to none yet."),
      ),
      pager(route, next && bytesOf(next)),
    ),
  ];
}

/** @type {import("./router.js").Page} */
export async function bucketsPage(route) {
  const [name, ...parts] = route.parts;
  if (!name) return bucketList(route);
  const key = parts.join("/");
  const bucket = await findBucket(name, key, route.signal);
  const tab = TABS.find(({ title }) => title.toLowerCase() === route.query.view);
  if (tab) return [folderHeading(bucket, ""), bucketTabs(bucket, "", tab.title), await tab.view(bucket, route.signal)];
  if (key !== "" && !key.endsWith("/")) return objectPage(route, bucket, key);
  return (route.query.view === "versions" ? versionsPage : folderPage)(route, bucket, key);
}
