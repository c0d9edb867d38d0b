internal import FoundationEssentials
internal import MartletCryptography
internal import MartletModel

/// Finds out by their digests which versions of a stored run a keyspace still has.
struct RunComparison: Sendable {
    private var digests: ByteReader
    private var bitmap: [UInt8]
    private let count: Int
    private(set) var matched: [EncodedVersion] = []
    private(set) var matchedBytes = 0

    init(digests: ByteSlice) {
        self.digests = ByteReader(digests)
        count = digests.count / SHA256.byteCount
        bitmap = [UInt8](repeating: 0, count: (count + 7) / 8)
    }

    /// The value of `VersionRun.retained`.
    var retained: Data? { matched.count == count ? nil : Data(bitmap) }

    /// Takes the keyspace's next version; false if the rest of the run lacks it.
    mutating func match(_ version: EncodedVersion) -> Bool {
        guard !digests.isAtEnd else { return false }
        let wanted = version.digest
        while let digest = try? digests.slice(SHA256.byteCount) {
            guard digest == wanted else { continue }
            let index = digests.position / SHA256.byteCount - 1
            bitmap[index / 8] |= 1 << (index % 8)
            matched.append(version)
            matchedBytes += version.bytes.count
            return true
        }
        return false
    }
}
