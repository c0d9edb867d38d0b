// Produces batches with every codec until standard input closes, and prints
// "ack TOPIC PARTITION OFFSET KEY" for each acknowledged record. Each record is sent once, without
// retries, so a duplicate in a topic is the broker's fault.
//
// Usage: sarama_producer BROKERS CA_FILE USER PASSWORD
package main

import (
	"crypto/tls"
	"crypto/x509"
	"fmt"
	"io"
	"log"
	"os"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	"github.com/Shopify/sarama"
	"github.com/xdg-go/scram"
)

var codecs = map[string]sarama.CompressionCodec{
	"none":   sarama.CompressionNone,
	"gzip":   sarama.CompressionGZIP,
	"snappy": sarama.CompressionSnappy,
	"lz4":    sarama.CompressionLZ4,
	"zstd":   sarama.CompressionZSTD,
}

type scramClient struct{ *scram.ClientConversation }

func (s *scramClient) Begin(user, password, authzID string) error {
	client, err := scram.SHA256.NewClient(user, password, authzID)
	if err == nil {
		s.ClientConversation = client.NewConversation()
	}
	return err
}

func configuration(codec sarama.CompressionCodec) *sarama.Config {
	pem, err := os.ReadFile(os.Args[2])
	if err != nil {
		log.Fatal(err)
	}
	config := sarama.NewConfig()
	config.Version = sarama.V2_2_0_0
	config.Net.TLS.Enable = true
	config.Net.TLS.Config = &tls.Config{RootCAs: x509.NewCertPool()}
	config.Net.TLS.Config.RootCAs.AppendCertsFromPEM(pem)
	config.Net.SASL.Enable = true
	config.Net.SASL.Mechanism = sarama.SASLTypeSCRAMSHA256
	config.Net.SASL.User, config.Net.SASL.Password = os.Args[3], os.Args[4]
	config.Net.SASL.SCRAMClientGeneratorFunc = func() sarama.SCRAMClient { return &scramClient{} }
	config.Metadata.Full = false
	config.Producer.Compression = codec
	config.Producer.RequiredAcks = sarama.WaitForAll
	config.Producer.Retry.Max = 0
	config.Producer.Return.Successes = true
	config.Producer.Flush.Frequency = 20 * time.Millisecond
	return config
}

// send reports whether every record of the round was acknowledged.
func send(producer sarama.AsyncProducer, topic string, round int) bool {
	const count = 12
	go func() {
		for index := 0; index < count; index++ {
			key := fmt.Sprintf("%d-%d", round, index)
			producer.Input() <- &sarama.ProducerMessage{
				Topic: topic,
				Key:   sarama.StringEncoder(key),
				Value: sarama.StringEncoder(strings.Repeat(key, 20)),
			}
		}
	}()
	var failure error
	for index := 0; index < count; index++ {
		select {
		case message := <-producer.Successes():
			fmt.Println("ack", topic, message.Partition, message.Offset, message.Key)
		case failure = <-producer.Errors():
		}
	}
	if failure != nil {
		log.Print(failure)
	}
	return failure == nil
}

func produce(topic string, codec sarama.CompressionCodec, stopping *atomic.Bool) {
	for round := 0; !stopping.Load(); round++ {
		producer, err := sarama.NewAsyncProducer(strings.Split(os.Args[1], ","), configuration(codec))
		if err != nil {
			log.Print(err)
			time.Sleep(time.Second)
			continue
		}
		for ; !stopping.Load() && send(producer, topic, round); round++ {
			time.Sleep(300 * time.Millisecond)
		}
		// Without retries Sarama does not refresh its metadata, so start again with a new producer.
		producer.Close()
		time.Sleep(time.Second)
	}
}

func main() {
	var stopping atomic.Bool
	var producers sync.WaitGroup
	for name, codec := range codecs {
		producers.Add(1)
		go func(name string, codec sarama.CompressionCodec) {
			defer producers.Done()
			produce("sarama-"+name, codec, &stopping)
		}(name, codec)
	}
	io.Copy(io.Discard, os.Stdin)
	stopping.Store(true)
	producers.Wait()
}
