// Uses aws-sdk-go-v2 with its default settings on the empty bucket $B. Run by more_clients_test.py.
package main

import (
	"bytes"
	"context"
	"errors"
	"io"
	"log"
	"net/http"
	"net/url"
	"os"

	"github.com/aws/aws-sdk-go-v2/config"
	"github.com/aws/aws-sdk-go-v2/feature/s3/manager"
	"github.com/aws/aws-sdk-go-v2/service/s3"
	"github.com/aws/aws-sdk-go-v2/service/s3/types"
	"github.com/aws/smithy-go"
)

func must[T any](value T, err error) T {
	if err != nil {
		log.Panic(err)
	}
	return value
}

func expect(holds bool, what string) {
	if !holds {
		log.Panic("expected: ", what)
	}
}

func main() {
	ctx := context.Background()
	client := s3.NewFromConfig(must(config.LoadDefaultConfig(ctx)), func(o *s3.Options) { o.UsePathStyle = true })
	bucket, first, second := new(os.Getenv("B")), new("a b/c+d"), new("a b/copy")
	content := must(os.ReadFile("in/deep/er/long"))

	for _, algorithm := range []types.ChecksumAlgorithm{"", types.ChecksumAlgorithmSha512} {
		must(manager.NewUploader(client).Upload(ctx, &s3.PutObjectInput{
			Bucket: bucket, Key: first, Body: bytes.NewReader(content), ChecksumAlgorithm: algorithm}))
	}
	source := url.QueryEscape(*bucket + "/" + *first) // It writes a space as a plus.
	must(client.CopyObject(ctx, &s3.CopyObjectInput{Bucket: bucket, Key: second, CopySource: &source}))
	back := must(client.GetObject(ctx, &s3.GetObjectInput{Bucket: bucket, Key: second}))
	expect(bytes.Equal(must(io.ReadAll(back.Body)), content), "the copy has the uploaded content")

	_, err := client.PutObject(ctx, &s3.PutObjectInput{Bucket: bucket, Key: first, IfNoneMatch: new("*")})
	refusal, isRefusal := errors.AsType[smithy.APIError](err)
	expect(isRefusal && refusal.ErrorCode() == "PreconditionFailed", "If-None-Match fails")

	signed := must(s3.NewPresignClient(client).PresignPutObject(ctx, &s3.PutObjectInput{
		Bucket: bucket, Key: first, Metadata: map[string]string{"Camera": "a b"}, ACL: types.ObjectCannedACLPrivate}))
	request := must(http.NewRequest(signed.Method, signed.URL, bytes.NewReader(content[:9])))
	request.Header = signed.SignedHeader
	expect(must(http.DefaultClient.Do(request)).StatusCode == http.StatusOK, "the presigned PUT succeeds")
	head := must(client.HeadObject(ctx, &s3.HeadObjectInput{Bucket: bucket, Key: first}))
	expect(head.Metadata["camera"] == "a b" && *head.ContentLength == 9, "it stores its content and metadata")

	var listed []types.ObjectIdentifier
	query := &s3.ListObjectsV2Input{Bucket: bucket, Prefix: new("a b/"), MaxKeys: new(int32(1))}
	for pages := s3.NewListObjectsV2Paginator(client, query); pages.HasMorePages(); {
		listed = append(listed, types.ObjectIdentifier{Key: must(pages.NextPage(ctx)).Contents[0].Key})
	}
	expect(len(listed) == 2, "both objects are listed")
	must(client.DeleteObjects(ctx, &s3.DeleteObjectsInput{Bucket: bucket, Delete: &types.Delete{Objects: listed}}))
	must(client.DeleteBucket(ctx, &s3.DeleteBucketInput{Bucket: bucket}))
}
