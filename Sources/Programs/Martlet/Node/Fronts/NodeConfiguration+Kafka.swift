import KafkaFront
import NodeSettings
import Sessions

extension NodeConfiguration {
    var kafkaFront: FrontFactory {
        var settings = kafkaSettings
        settings.bufferBytesMax = memory.kafkaBufferBytes
        settings.responseBytesMax = memory.kafkaResponseBytes
        settings.pendingBatchBytesMax = min(settings.pendingBatchBytesMax, memory.kafkaBufferBytes)
        return KafkaFront.factory(settings: settings)
    }
}
