// Prints a consumer group's lag on a topic. It makes the requests of KEDA's Kafka scaler, at the protocol
// version that the scaler uses by default. A partition without a committed offset counts from its start.
//
// Usage: sarama_lag BROKERS CA_FILE USER PASSWORD TOPIC GROUP
package main

import (
	"crypto/tls"
	"crypto/x509"
	"fmt"
	"log"
	"os"
	"strings"

	"github.com/Shopify/sarama"
	"github.com/xdg-go/scram"
)

type scramClient struct{ *scram.ClientConversation }

func (s *scramClient) Begin(user, password, authzID string) error {
	s.ClientConversation = must(scram.SHA256.NewClient(user, password, authzID)).NewConversation()
	return nil
}

func must[T any](value T, err error) T {
	if err != nil {
		log.Fatal(err)
	}
	return value
}

func main() {
	topic, group := os.Args[5], os.Args[6]
	config := sarama.NewConfig()
	config.Version = sarama.V1_0_0_0
	config.Net.TLS.Enable = true
	config.Net.TLS.Config = &tls.Config{RootCAs: x509.NewCertPool()}
	config.Net.TLS.Config.RootCAs.AppendCertsFromPEM(must(os.ReadFile(os.Args[2])))
	config.Net.SASL.Enable = true
	config.Net.SASL.Mechanism = sarama.SASLTypeSCRAMSHA256
	config.Net.SASL.User, config.Net.SASL.Password = os.Args[3], os.Args[4]
	config.Net.SASL.SCRAMClientGeneratorFunc = func() sarama.SCRAMClient { return &scramClient{} }
	client := must(sarama.NewClient(strings.Split(os.Args[1], ","), config))
	admin := must(sarama.NewClusterAdmin(strings.Split(os.Args[1], ","), config))

	var partitions []int32
	for _, partition := range must(admin.DescribeTopics([]string{topic}))[0].Partitions {
		partitions = append(partitions, partition.ID)
	}
	committed := must(admin.ListConsumerGroupOffsets(group, map[string][]int32{topic: partitions}))
	var lag int64
	for _, partition := range partitions {
		block := committed.GetBlock(topic, partition)
		if block == nil || block.Err != sarama.ErrNoError {
			log.Fatalf("no offset for partition %d: %v", partition, block)
		}
		lag += must(client.GetOffset(topic, partition, sarama.OffsetNewest))
		if block.Offset > 0 {
			lag -= block.Offset
		}
	}
	fmt.Println(lag)
}
