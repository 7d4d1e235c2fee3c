"""The program with which clients_test.py exercises opensearch-js against a cluster of three nodes."""

# OPENSEARCH_URL names a node, and SANDSTORE_TLS_CA its certificate authority, if any.
PROGRAM = """
const assert = require("node:assert/strict");
const fs = require("node:fs");
const {Readable} = require("node:stream");
const {Client} = require("@opensearch-project/opensearch");

const DOCUMENTS = 1200;
const index = "javascript";

async function writeAndRead(client) {
  assert.equal((await client.ping()).body, true);
  assert.equal((await client.indices.exists({index})).body, false);
  await client.indices.create({index, body: {settings: {index: {number_of_shards: 2}}}});
  const id = "a/b ü?";
  await client.index({index, id, body: {n: -1}, refresh: true});
  await client.update({index, id, body: {doc: {word: "changed"}}});
  assert.deepEqual((await client.get({index, id})).body._source, {n: -1, word: "changed"});
  await assert.rejects(client.create({index, id, body: {}}),
                       {statusCode: 409, message: /version_conflict_engine_exception/});
  await client.delete({index, id});
  assert.equal((await client.get({index, id}, {ignore: [404]})).body.found, false);
}

async function bulkHelper(client) {
  const documents = Array.from({length: DOCUMENTS}, (_, n) => ({n, word: n % 2 ? "odd" : "even"}));
  const dropped = [];
  const indexed = await client.helpers.bulk({
    datasource: Readable.from([...documents, {n: "text"}]),
    flushBytes: 20000,
    onDocument: (document) => ({index: {_index: index, _id: String(document.n)}}),
    onDrop: (item) => dropped.push(item.error.type),
  });
  assert.deepEqual([indexed.successful, dropped], [DOCUMENTS, ["mapper_parsing_exception"]]);
  const updated = await client.helpers.bulk({
    datasource: [{seen: true}],
    refreshOnCompletion: index,
    onDocument: () => [{update: {_index: index, _id: "7"}}, {doc_as_upsert: true}],
  });
  assert.equal(updated.successful, 1);
}

async function searchHelpers(client) {
  const seen = {query: {term: {seen: true}}};
  assert.deepEqual(await client.helpers.search({index, body: seen}), [{n: 7, word: "odd", seen: true}]);
  assert.deepEqual(await client.helpers.search({index, body: {query: {match_none: {}}}}), []);
  const numbers = [];
  for await (const document of client.helpers.scrollDocuments({index, size: 500})) numbers.push(document.n);
  assert.deepEqual(numbers.sort((a, b) => a - b), [...Array(DOCUMENTS).keys()]);
  for await (const page of client.helpers.scrollSearch({index, size: 5, body: {sort: ["n"]}})) {
    assert.deepEqual(page.documents.map((document) => document.n), [0, 1, 2, 3, 4]);
    await page.clear();
  }
  const batch = client.helpers.msearch();
  const results = await Promise.all(["odd", "none"].map((word) => batch.search({index}, {query: {match: {word}}})));
  batch.stop();
  assert.deepEqual(results.map((result) => result.body.hits.total.value), [DOCUMENTS / 2, 0]);
  const rows = await client.cat.indices({index, format: "json"});
  assert.equal(rows.body[0]["docs.count"], String(DOCUMENTS));
}

async function main() {
  const ca = process.env.SANDSTORE_TLS_CA;
  const client = new Client({node: process.env.OPENSEARCH_URL, ssl: ca ? {ca: fs.readFileSync(ca)} : undefined,
                             compression: "gzip", suggestCompression: true});
  await writeAndRead(client);
  await bulkHelper(client);
  await searchHelpers(client);
  const hosts = await new Promise((resolve, reject) => {
    client.transport.sniff((error, found) => (error ? reject(error) : resolve(found)));
  });
  assert.equal(hosts.length, 3);
  for (const _ of hosts) assert.equal((await client.count({index})).body.count, DOCUMENTS);
  await client.indices.delete({index});
  await client.close();
}

main().catch((error) => {
  console.error(error);
  process.exit(1);
});
"""
