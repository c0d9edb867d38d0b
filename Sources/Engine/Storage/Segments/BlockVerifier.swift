internal import MartletEnvironment
internal import MartletModel

/// Checks consecutive blocks of a segment against their bytes, which arrive in parts.
struct BlockVerifier {
    /// The blocks from the first that is incomplete or damaged.
    private(set) var unverified: ArraySlice<SegmentIndex.Block>

    /// What has arrived of the first of them.
    ///
    /// Once that block has failed, nothing is added.
    private var checksum = CRC32C()
    private var byteCount = 0

    init(_ blocks: ArraySlice<SegmentIndex.Block>) { unverified = blocks }

    /// A part that was left in its file is within one batch, so it must not span blocks.
    mutating func add(_ part: FilePart) {
        switch part {
        case .read(var bytes):
            while !bytes.isEmpty, missingBytes > 0 {
                let count = min(bytes.count, missingBytes)
                checksum.add(bytes[0..<count])
                bytes = bytes[count..<bytes.count]
                advance(by: count)
            }
        case .left(let region, let sum):
            guard missingBytes > 0 else { return }
            checksum.add(sum, ofBytes: region.bytes.count)
            advance(by: region.bytes.count)
        }
    }

    private var missingBytes: Int { (unverified.first?.byteCount ?? 0) - byteCount }

    private mutating func advance(by count: Int) {
        byteCount += count
        guard missingBytes == 0, checksum == unverified.first?.checksum else { return }
        unverified.removeFirst()
        (checksum, byteCount) = (CRC32C(), 0)
    }
}
