// Uses the Java high-level REST client, which spells out every default. The argument is a port on 127.0.0.1.
import org.apache.http.HttpHost;
import org.opensearch.action.admin.cluster.health.ClusterHealthRequest;
import org.opensearch.action.bulk.BulkRequest;
import org.opensearch.action.get.GetRequest;
import org.opensearch.action.index.IndexRequest;
import org.opensearch.action.search.*;
import org.opensearch.action.update.UpdateRequest;
import org.opensearch.client.*;
import org.opensearch.client.indices.CreateIndexRequest;
import org.opensearch.index.query.QueryBuilders;
import org.opensearch.index.reindex.*;
import org.opensearch.script.Script;
import org.opensearch.search.aggregations.*;
import org.opensearch.search.aggregations.bucket.histogram.*;
import org.opensearch.search.aggregations.bucket.terms.Terms;
import org.opensearch.search.aggregations.support.MultiTermsValuesSourceConfig;
import org.opensearch.search.builder.SearchSourceBuilder;
import org.opensearch.search.sort.*;

final RequestOptions OPTIONS = RequestOptions.DEFAULT;

void expect(Object expected, Object actual) {
    if (!String.valueOf(expected).equals(String.valueOf(actual))) {
        throw new AssertionError("expected " + expected + ", got " + actual);
    }
}

void documents(RestHighLevelClient client) throws Exception {
    client.indices().create(new CreateIndexRequest("high"), OPTIONS);
    var bulk = new BulkRequest("high");
    for (int n = 0; n < 5; n++) {
        bulk.add(new IndexRequest().id("" + n).source("n", n, "at", "2024-01-0" + (n + 1), "text", "line " + n));
    }
    expect(false, client.bulk(bulk, OPTIONS).hasFailures());
    var upsert = new UpdateRequest("high", "5").doc("n", 5, "text", "line 5").docAsUpsert(true);
    expect("CREATED", client.update(upsert, OPTIONS).getResult());
    var add = new Script("ctx._source.n += 10");
    client.update(new UpdateRequest("high", "0").script(add).setRefreshPolicy("true"), OPTIONS);
    expect(10, client.get(new GetRequest("high", "0"), OPTIONS).getSource().get("n"));
    var copy = new ReindexRequest().setSourceIndices("high").setDestIndex("high-copy").setScript(add);
    expect(6, client.reindex(copy.setRefresh(true), OPTIONS).getCreated());
    var delete = new DeleteByQueryRequest("high-copy").setQuery(QueryBuilders.rangeQuery("n").gte(15));
    expect(2, client.deleteByQuery(delete, OPTIONS).getDeleted());
}

void searches(RestHighLevelClient client) throws Exception {
    var source = new SearchSourceBuilder().size(2)
        .query(QueryBuilders.boolQuery().must(QueryBuilders.matchQuery("text", "line"))
            .filter(QueryBuilders.scriptQuery(new Script("doc['n'].value > 1"))))
        .sort(SortBuilders.scriptSort(new Script("-doc['n'].value"), ScriptSortBuilder.ScriptSortType.NUMBER))
        .aggregation(AggregationBuilders.terms("odd").script(new Script("doc['n'].value % 2")))
        .aggregation(AggregationBuilders.multiTerms("pairs").terms(List.of(
            new MultiTermsValuesSourceConfig.Builder().setFieldName("at").build(),
            new MultiTermsValuesSourceConfig.Builder().setScript(new Script("doc['n'].value % 2")).build())))
        .aggregation(new AutoDateHistogramAggregationBuilder("auto").field("at").setNumBuckets(4))
        .aggregation(AggregationBuilders.dateHistogram("days").field("at")
            .calendarInterval(DateHistogramInterval.DAY)
            .subAggregation(PipelineAggregatorBuilders.movingAvg("average", "_count"))
            .subAggregation(PipelineAggregatorBuilders.bucketScript("one", new Script("1"), "_count"))
            .subAggregation(PipelineAggregatorBuilders.movingFunction(
                "moving", new Script("MovingFunctions.sum(values)"), "_count", 2)));
    var found = client.search(new SearchRequest("high").source(source), OPTIONS);
    expect("[0, 5]", Arrays.stream(found.getHits().getHits()).map(hit -> hit.getId()).toList());
    expect(3, found.getAggregations().<Terms>get("odd").getBucketByKey("0").getDocCount());
    expect(5, found.getAggregations().<Histogram>get("days").getBuckets().size());
    expect(1, found.getAggregations().<Histogram>get("auto").getBuckets().size());
    expect(4, found.getAggregations().<Terms>get("pairs").getBuckets().size());
    var like = QueryBuilders.moreLikeThisQuery(new String[] {"text"}, new String[] {"3"}, null);
    var similar = new SearchRequest("high").source(
        new SearchSourceBuilder().query(like.minTermFreq(1).minDocFreq(1)));
    var responses = client.msearch(new MultiSearchRequest().add(similar), OPTIONS).getResponses();
    expect(3, responses[0].getResponse().getHits().getAt(0).getId());
    var page = client.search(
        new SearchRequest("high").scroll("1m").source(new SearchSourceBuilder().size(4)), OPTIONS);
    expect(2, client.scroll(new SearchScrollRequest(page.getScrollId()), OPTIONS).getHits().getHits().length);
}

void main(String[] arguments) throws Exception {
    var host = new HttpHost("127.0.0.1", Integer.parseInt(arguments[0]));
    try (var client = new RestHighLevelClient(RestClient.builder(host))) {
        expect(1, client.cluster().health(new ClusterHealthRequest(), OPTIONS).getNumberOfNodes());
        documents(client);
        searches(client);
    }
}
