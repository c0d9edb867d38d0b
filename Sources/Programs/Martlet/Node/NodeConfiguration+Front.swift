internal import Configuration
internal import EtcdFront
internal import KafkaFront

extension NodeConfiguration {
    /// What the front is told; its own defaults where nothing was said.
    var frontSettings: EtcdFrontSettings {
        var settings = EtcdFrontSettings()
        if let progressNanoseconds { settings.progressNanoseconds = progressNanoseconds }
        return settings
    }

    var kafkaSettings: KafkaFrontSettings {
        var settings = KafkaFrontSettings()
        settings.sessionNanoseconds = kafkaSessionNanoseconds
        settings.dataDirectory = dataDirectory
        return settings
    }
}
