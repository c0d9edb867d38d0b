internal import MartletController
public import MartletModel

/// Finds the keys that take much of a shard's load, in a sample of its requests.
///
/// It keeps a weighted Misra-Gries summary, so its memory does not depend on the number of keys.
public final class HotKeySampler {
    public struct HotKey: Sendable, Equatable {
        public let group: GroupID
        public let key: ByteSlice

        /// An estimate.
        public let requestsPerSecond: Int
    }

    private struct Candidate {
        let group: GroupID
        let key: ByteSlice

        /// Since the key last entered the summary.
        var samples = 1
        var load: Int

        /// What other keys have not yet cancelled of `load`.
        var credit: Int
    }

    private static let requestsPerSampleMax = 32
    private static let candidatesMax = 8

    /// Longer keys are never reported.
    private static let keyBytesMax = 4 << 10

    /// With fewer samples, a large share may be chance.
    private static let samplesMin = 8

    /// The keys that were hot in the last complete interval.
    public private(set) var hotKeys: [HotKey] = []

    private var candidates: [Candidate] = []
    private var sampledLoad = 0
    private var requestsPerSample = HotKeySampler.requestsPerSampleMax
    private var countdown = 1
    private var generator: UInt64 = 0

    /// Counts a request, and returns whether the caller is to ``sample(_:in:byteCount:)`` it.
    public func countRequest() -> Bool {
        countdown -= 1
        guard countdown == 0 else { return false }
        // A fixed stride would see only one key of a client that cycles through several.
        generator = generator &* 6_364_136_223_846_793_005 &+ 1_442_695_040_888_963_407
        countdown = 1 + Int(generator >> 33) % (2 * requestsPerSample - 1)
        return true
    }

    /// `key` is nil for a request that is not about a single key.
    public func sample(_ key: ByteSlice?, in group: GroupID, byteCount: Int) {
        let load = GroupRate.requestBytes + byteCount
        sampledLoad += load
        guard let key, key.count <= Self.keyBytesMax else { return }
        if let index = candidates.firstIndex(where: { $0.group == group && $0.key == key }) {
            candidates[index].samples += 1
            candidates[index].load += load
            candidates[index].credit += load
            return
        }
        candidates.append(Candidate(group: group, key: key.compacted, load: load, credit: load))
        guard candidates.count > Self.candidatesMax else { return }
        let least = candidates.reduce(load) { min($0, $1.credit) }
        for index in candidates.indices { candidates[index].credit -= least }
        candidates.removeAll { $0.credit == 0 }
    }

    /// A key is hot with over a third of the interval's load, and `minLoad` bytes per second.
    func endInterval(milliseconds: Int, minLoad: Int) {
        func rate(_ sampled: Int) -> Int { sampled * requestsPerSample * 1_000 / milliseconds }
        hotKeys = candidates.filter {
            $0.samples >= Self.samplesMin && $0.load > sampledLoad / 3 && rate($0.load) >= minLoad
        }.map { HotKey(group: $0.group, key: $0.key, requestsPerSecond: rate($0.samples)) }
        (candidates, sampledLoad) = ([], 0)
        // With a low threshold or a short interval, a hot key would have too few samples.
        let requestsMin = min(minLoad, 1 << 40) / GroupRate.requestBytes * milliseconds / 1_000
        requestsPerSample = max(
            1,
            min(requestsMin / (8 * Self.samplesMin), Self.requestsPerSampleMax)
        )
    }
}
