<!-- The libraries of TypedClient.java and HighLevelClient.java. -->
<project xmlns="http://maven.apache.org/POM/4.0.0">
  <modelVersion>4.0.0</modelVersion>
  <parent>
    <groupId>sandstore</groupId>
    <artifactId>parent</artifactId>
    <version>1</version>
    <relativePath>../../../scripts/maven</relativePath>
  </parent>
  <artifactId>search-clients</artifactId>
  <dependencies>
    <dependency>
      <groupId>org.opensearch.client</groupId>
      <artifactId>opensearch-java</artifactId>
      <version>3.11.1</version>
    </dependency>
    <dependency>
      <groupId>org.opensearch.client</groupId>
      <artifactId>opensearch-rest-high-level-client</artifactId>
      <version>2.19.6</version> <!-- This client must match the version that the server reports. -->
    </dependency>
  </dependencies>
</project>
