// bridge LISTEN SERVER turns POST /SERVICE/METHOD with JSON messages into a gRPC call, with etcd's own message types.
// Each response is a line of JSON. The differential test runs one in front of Sandstore and one in front of etcd.
package main

import (
	"encoding/json"
	"io"
	"log"
	"net/http"
	"os"

	"go.etcd.io/etcd/api/v3/etcdserverpb"
	"google.golang.org/grpc"
	"google.golang.org/grpc/credentials/insecure"
	"google.golang.org/grpc/status"
	"google.golang.org/protobuf/encoding/protojson"
	"google.golang.org/protobuf/reflect/protoreflect"
	"google.golang.org/protobuf/types/dynamicpb"
)

func forward(server *grpc.ClientConn, out http.ResponseWriter, in *http.Request) error {
	service := etcdserverpb.File_rpc_proto.Services().ByName(protoreflect.Name(in.PathValue("service")))
	method := service.Methods().ByName(protoreflect.Name(in.PathValue("method")))
	stream, err := server.NewStream(in.Context(), &grpc.StreamDesc{ClientStreams: true, ServerStreams: true},
		"/etcdserverpb."+in.URL.Path[1:])
	if err != nil {
		return err
	}
	var text json.RawMessage
	for body := json.NewDecoder(in.Body); body.Decode(&text) == nil; {
		request := dynamicpb.NewMessage(method.Input())
		if err := (protojson.UnmarshalOptions{DiscardUnknown: true}).Unmarshal(text, request); err != nil {
			log.Fatal(err)
		}
		stream.SendMsg(request) // RecvMsg reports a failure.
	}
	stream.CloseSend()
	for {
		response := dynamicpb.NewMessage(method.Output())
		if err := stream.RecvMsg(response); err != nil {
			return err
		}
		line, _ := protojson.MarshalOptions{UseProtoNames: true}.Marshal(response)
		out.Write(append(line, '\n'))
		out.(http.Flusher).Flush()
	}
}

func main() {
	server, err := grpc.NewClient(os.Args[2], grpc.WithTransportCredentials(insecure.NewCredentials()))
	if err != nil {
		log.Fatal(err)
	}
	routes := http.NewServeMux() // grpc-go registers conflicting paths in the default one.
	routes.HandleFunc("POST /{service}/{method}", func(out http.ResponseWriter, in *http.Request) {
		if err := forward(server, out, in); err != io.EOF {
			failure := status.Convert(err)
			json.NewEncoder(out).Encode(map[string]any{"code": failure.Code(), "error": failure.Message()})
		}
	})
	log.Fatal(http.ListenAndServe(os.Args[1], routes))
}
