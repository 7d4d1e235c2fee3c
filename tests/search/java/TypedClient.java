// Uses opensearch-java, which throws if a response lacks a required member. The argument is a port on 127.0.0.1.
import org.apache.hc.core5.http.HttpHost;
import org.opensearch.client.json.JsonData;
import org.opensearch.client.json.jackson.JacksonJsonpMapper;
import org.opensearch.client.opensearch.OpenSearchClient;
import org.opensearch.client.opensearch._types.*;
import org.opensearch.client.opensearch.core.BulkRequest;
import org.opensearch.client.transport.httpclient5.ApacheHttpClient5TransportBuilder;

void expect(Object expected, Object actual) {
    if (!String.valueOf(expected).equals(String.valueOf(actual))) {
        throw new AssertionError("expected " + expected + ", got " + actual);
    }
}

void documents(OpenSearchClient client) throws Exception {
    client.indices().create(c -> c.index("typed").aliases("alias", a -> a).mappings(m -> m
        .properties("tag", p -> p.keyword(k -> k)).properties("at", p -> p.dateNanos(d -> d))));
    var bulk = new BulkRequest.Builder().index("typed").refresh(Refresh.True);
    for (int n = 0; n < 6; n++) {
        var source = Map.of("n", n, "tag", "t" + n % 2, "at", "2024-01-0" + (n + 1), "text", "line " + n);
        String id = "" + n;
        bulk.operations(o -> o.index(i -> i.id(id).document(source)));
    }
    expect(false, client.bulk(bulk.build()).errors());
    var add = Script.of(s -> s.inline(i -> i.source("ctx._source.n += params.by").params("by", JsonData.of(10))));
    client.update(u -> u.index("typed").id("0").script(add).refresh(Refresh.True), Map.class);
    expect(10, client.get(g -> g.index("typed").id("0"), Map.class).source().get("n"));
    expect(6, client.updateByQuery(u -> u.index("typed").script(add)).updated());
    client.indices().refresh(r -> r.index("typed"));
    try {
        client.count(c -> c.index("absent"));
        throw new AssertionError("a missing index was counted");
    } catch (OpenSearchException error) {
        expect("index_not_found_exception", error.error().type());
    }
}

void searches(OpenSearchClient client) throws Exception {
    var found = client.search(s -> s.index("alias").size(2)
        .query(q -> q.match(m -> m.field("text").query(FieldValue.of("line"))))
        .sort(o -> o.field(f -> f.field("n").order(SortOrder.Desc)))
        .aggregations("tags", a -> a.terms(t -> t.field("tag")).aggregations("sum", b -> b.sum(m -> m.field("n"))))
        .aggregations("pairs", a -> a.multiTerms(m -> m.terms(t -> t.field("tag")).terms(t -> t.field("n"))))
        .aggregations("days", a -> a.autoDateHistogram(h -> h.field("at"))), Map.class);
    expect("[0, 5]", found.hits().hits().stream().map(hit -> hit.id()).toList());
    var aggregations = found.aggregations();
    var first = aggregations.get("tags").sterms().buckets().array().getFirst();
    expect(46.0, first.aggregations().get("sum").sum().value());
    expect(6, aggregations.get("pairs").multiTerms().buckets().array().size());
    expect("1d", aggregations.get("days").autoDateHistogram().interval().time());
    var page = client.search(s -> s.index("typed").size(4).scroll(t -> t.time("1m")), Map.class);
    expect(2, client.scroll(s -> s.scrollId(page.scrollId()), Map.class).hits().hits().size());
}

void statistics(OpenSearchClient client) throws Exception {
    expect("opensearch", client.info().version().distribution());
    expect(1, client.cluster().health().numberOfNodes());
    expect(6, client.indices().stats(s -> s.index("typed")).all().primaries().docs().count());
    expect(1, client.cluster().stats().nodes().count().total());
    expect(1, client.nodes().info().nodes().size());
    expect(1, client.nodes().stats().nodes().size());
    expect(6, client.cat().indices(c -> c.index("typed")).valueBody().getFirst().docsCount());
    expect(1, client.cat().nodes().valueBody().size());
    expect(true, client.tasks().list().nodeFailures().isEmpty());
    expect(true, client.indices().getMapping(g -> g.index("typed")).result().containsKey("typed"));
    expect(true, client.indices().getSettings(g -> g.index("typed")).result().containsKey("typed"));
}

void main(String[] arguments) throws Exception {
    var host = new HttpHost("http", "127.0.0.1", Integer.parseInt(arguments[0]));
    var builder = ApacheHttpClient5TransportBuilder.builder(host).setMapper(new JacksonJsonpMapper());
    try (var transport = builder.build()) {
        var client = new OpenSearchClient(transport);
        documents(client);
        searches(client);
        statistics(client);
    }
}
