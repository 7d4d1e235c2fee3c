<!-- The libraries of Jetcd.java. -->
<project xmlns="http://maven.apache.org/POM/4.0.0">
  <modelVersion>4.0.0</modelVersion>
  <parent>
    <groupId>sandstore</groupId>
    <artifactId>parent</artifactId>
    <version>1</version>
    <relativePath>../../../../scripts/maven</relativePath>
  </parent>
  <artifactId>etcd-clients</artifactId>
  <dependencies>
    <dependency>
      <groupId>io.etcd</groupId>
      <artifactId>jetcd-core</artifactId>
      <version>0.8.7</version>
    </dependency>
  </dependencies>
</project>
