internal import MartletController
internal import MartletNodeRuntime

extension SimulationOptions {
    /// A streams run whose topics are tiered to a faulty object store.
    ///
    /// It has fewer other faults and clients, so that leaders last long enough to upload and compact.
    public init(tieringSeed seed: UInt64) {
        self.init(streamsSeed: seed)
        var random = SeededGenerator(seed: seed, subsystem: "tiering's faults")
        streams.isTiered = true
        level = .newest
        let lengthy: [FaultClass] = [.slowDisk, .diskStalls, .diskFull, .sieges, .clogging]
        faults.removeAll { lengthy.contains($0) && random.happens(permille: 700) }
        if random.happens(permille: 700) { network = .calm }
        faultSeconds = random.between(UInt64(6)...15)
        faultPause = random.pick([600_000_000, 2_000_000_000])
        clients = 1
        clientPause = 100_000_000
        streams.members = 0
        streams.consumers = 0
    }

    /// The topic settings of a tiered run.
    var tieredTopicSettings: [(String, String)] {
        guard streams.isTiered else { return [] }
        var random = SeededGenerator(seed: seed, subsystem: "local retention")
        let limits = [("ms", "0"), ("bytes", "0"), ("bytes", "500")]
        let (unit, value) = streams.salvages ? ("ms", "-1") : random.pick(limits)
        return [("remote.storage.enable", "true"), ("local.retention.\(unit)", value)]
    }

    /// The grace period of unreferenced objects.
    var deletionDelayMilliseconds: Int64 {
        var random = SeededGenerator(seed: seed, subsystem: "grace period")
        return random.pick([0, 500, 2_000])
    }

    /// A node's settings, scaled down to the size of a run; nil unless it is tiered.
    func tieringSettings(store: StoreRequests) -> TieringSettings? {
        guard streams.isTiered else { return nil }
        var random = SeededGenerator(seed: seed, subsystem: "tiering")
        var settings = TieringSettings(store: store)
        settings.encrypts = random.happens(permille: 300)
        settings.manifestKey = { TieringCheck.manifestKey }
        settings.deletionDelayMilliseconds = deletionDelayMilliseconds
        settings.cacheBytes = random.pick([1, 200_000, settings.cacheBytes])
        settings.shardCacheBytesMin = 1
        settings.blockBytes = random.pick([300, 2_000])
        settings.partBytes = random.pick([1, 4]) * settings.blockBytes
        settings.segmentBytes = 500...random.pick([2_000, 50_000])
        settings.unmergedSegmentsMax = random.pick([8, settings.unmergedSegmentsMax])
        settings.compactedKeysMax = random.pick([1, 3, settings.compactedKeysMax])
        settings.probeNanoseconds = TieringCheck.probeNanoseconds
        settings.sweepNanoseconds = 500_000_000...3_000_000_000
        return settings
    }
}
