// Appends and reads with plain gRPC: go run . [ADDRESS] [TOPIC]
package main

import (
	"context"
	"crypto/rand"
	"fmt"
	"log"
	"os"
	"slices"
	"time"

	"google.golang.org/grpc"
	"google.golang.org/grpc/credentials/insecure"
	"google.golang.org/grpc/metadata"
	"google.golang.org/protobuf/proto"

	pb "example.com/logboom/gen/logboom/v1"
)

func main() {
	args := []string{"127.0.0.1:7400", "payments"}
	copy(args, os.Args[1:])
	if err := run(args[0], args[1]); err != nil {
		log.Fatal(err)
	}
}

func run(address, topic string) error {
	connection, err := grpc.NewClient(address, grpc.WithTransportCredentials(insecure.NewCredentials()))
	if err != nil {
		return err
	}
	defer connection.Close()
	streams, topics := pb.NewStreamServiceClient(connection), pb.NewTopicServiceClient(connection)
	ctx, cancel := context.WithTimeout(context.Background(), time.Minute)
	defer cancel()

	if _, err := topics.CreateTopic(ctx, &pb.CreateTopicRequest{Name: topic, IfNotExists: true}); err != nil {
		return err
	}

	// A topic's name is also that of its first shard. With a producer, a request that is sent again is stored once.
	records := []*pb.Record{{Value: []byte("created 17")}, {Value: []byte("paid 17")}}
	batch := &pb.RecordBatch{Payload: &pb.RecordBatch_Records{Records: &pb.RecordSet{Records: records}}}
	request := &pb.AppendRequest{Stream: topic, Batch: batch, Producer: &pb.ProducerPosition{Id: rand.Text()}}
	for range 2 {
		answer, err := streams.Append(ctx, request)
		if err != nil {
			return err
		}
		fmt.Printf("seq %d to %d, repeated: %t\n", answer.FirstSeq, answer.LastSeq, answer.Repeated)
	}

	// This append asks for an empty stream. An error without a reason comes from gRPC or the network.
	var trailer metadata.MD
	conditional := &pb.AppendRequest{Stream: topic, Batch: batch, ExpectedNextSeq: proto.Uint64(0)}
	_, err = streams.Append(ctx, conditional, grpc.Trailer(&trailer))
	if reason := trailer.Get("logboom-reason"); slices.Contains(reason, "SEQ_MISMATCH") {
		fmt.Println("refused:", reason[0])
	} else if err != nil {
		return err
	}

	// The request accepts no codec, so batches come uncompressed. Only the window of a batch belongs to the page.
	read := &pb.ReadTopicRequest{Topic: topic}
	for {
		page, err := topics.ReadTopic(ctx, read)
		if err != nil {
			return err
		}
		for _, slice := range page.Batches {
			for index := slice.WindowOffset; index < slice.WindowOffset+slice.WindowCount; index++ {
				value := slice.Batch.GetRecords().Records[index].Value
				fmt.Printf("#%d %d %s\n", slice.Shard, slice.FirstSeq+uint64(index), value)
			}
		}
		if page.End != pb.PageEnd_PAGE_END_LIMIT {
			return nil
		}
		read.Start = &pb.ReadTopicRequest_PageToken{PageToken: page.NextPageToken}
	}
}
