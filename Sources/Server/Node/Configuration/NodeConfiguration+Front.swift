internal import MartletNodeSettings
internal import MartletEtcdFront
internal import MartletGroups
internal import MartletKafkaFront
internal import MartletKeyspace

extension NodeConfiguration {
    /// What the front is told; its own defaults where nothing was said.
    var frontSettings: EtcdFrontSettings {
        var settings = EtcdFrontSettings()
        if let progressNanoseconds { settings.progressNanoseconds = progressNanoseconds }
        settings.limits = RequestLimits(
            requestBytes: requestBytesMax,
            txn: TxnLimits(perList: txnOperationsMax)
        )
        if let lifetime = tokens.lifetimeNanoseconds {
            settings.tokenLifetime.nanoseconds = lifetime
        }
        settings.tokenLifetime.isRenewedByUse = tokens.isRenewedByUse
        settings.limitStreams(to: concurrentStreamsMax)
        settings.servesGateway = servesGateway
        settings.hasPeerListener = peer != nil
        settings.allow(electionMilliseconds: raftTiming.electionMilliseconds)
        return settings
    }

    var raftTiming: RaftTiming {
        RaftTiming(
            heartbeatMilliseconds: heartbeatMilliseconds,
            electionMilliseconds: electionMilliseconds
        )
    }

    var kafkaSettings: KafkaFrontSettings {
        var settings = KafkaFrontSettings()
        settings.sessionNanoseconds = kafkaSessionNanoseconds
        settings.dataDirectory = dataDirectory
        return settings
    }
}
