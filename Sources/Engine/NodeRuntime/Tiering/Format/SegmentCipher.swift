internal import Crypto
internal import FoundationEssentials
internal import MartletModel
internal import MartletStreams

/// Converts the blocks and the index of one remote segment to and from their stored form.
///
/// With a key, that is AES-256-GCM ciphertext followed by the tag. Each segment has its own key and
/// is written once, so the block number is a safe nonce, which also pins a block to its place.
struct SegmentCipher: Sendable {
    private static let tagBytes = 16

    private let key: ByteSlice?

    init(_ segment: RemoteSegment) { key = segment.encryptionKey }

    init(key: ByteSlice?) { self.key = key }

    /// `block` is nil for the index.
    func seal(_ plain: ByteSlice, block: Int?) -> ByteSlice {
        guard let key else { return plain }
        do {
            let box = try AES.GCM.seal(
                plain.array,
                using: SymmetricKey(data: key.array),
                nonce: Self.nonce(block)
            )
            var stored: [UInt8] = []
            stored.reserveCapacity(plain.count + Self.tagBytes)
            stored.append(contentsOf: box.ciphertext)
            stored.append(contentsOf: box.tag)
            return ByteSlice(stored)
        } catch {
            preconditionFailure("AES-GCM failed with a valid key and nonce: \(error)")
        }
    }

    /// `checksum` is the CRC-32C of the stored bytes.
    func open(_ stored: ByteSlice, block: Int?, checksum: UInt32) throws(DecodeError) -> ByteSlice {
        guard CRC32C.of(stored) == checksum else { throw .malformed("checksum mismatch") }
        return try open(stored, block: block)
    }

    func open(_ stored: ByteSlice, block: Int?) throws(DecodeError) -> ByteSlice {
        guard let key else { return stored }
        let length = stored.count - Self.tagBytes
        guard length >= 0,
            let box = try? AES.GCM.SealedBox(
                nonce: Self.nonce(block),
                ciphertext: stored[0..<length].array,
                tag: stored[length..<stored.count].array
            ), let plain = try? AES.GCM.open(box, using: SymmetricKey(data: key.array))
        else { throw .malformed("authentication failed") }
        return ByteSlice([UInt8](plain))
    }

    private static func nonce(_ block: Int?) throws -> AES.GCM.Nonce {
        var writer = ByteWriter(capacity: 12)
        writer.integer(Int64(block ?? -1))
        writer.integer(RemoteIndex.format)
        return try AES.GCM.Nonce(data: writer.bytes)
    }
}
