internal import MartletCryptography
public import MartletModel

/// Splits a saved keyspace, which arrives in pieces of any size, into its chunks.
///
/// The digest comes last, so the chunks may be trusted only once `finish()` has returned.
public struct KeyspaceFileSplitter: Sendable {
    private enum Expected {
        case head, length, chunk, padding, digest, nothing
    }

    /// More than a full chunk that ends with the largest value.
    static let chunkBytesMax = 64 << 20

    private var expected = Expected.head
    private var expectedCount = KeyspaceFile.headByteCount
    private var buffer = ByteWriter()
    private var digest = SHA256()
    private var offset = 0
    private var hasChunks = false

    public init() {}

    /// Takes the next bytes of the file, and returns the chunks that they complete; none is empty.
    public mutating func append(_ bytes: ByteSlice) throws(KeyspaceFileError) -> [ByteSlice] {
        var chunks: [ByteSlice] = []
        var position = 0
        while position < bytes.count {
            guard expected != .nothing else { throw .malformed("bytes after the digest") }
            let count = min(expectedCount - buffer.count, bytes.count - position)
            buffer.slice(bytes[position..<position + count])
            position += count
            guard buffer.count == expectedCount else { break }
            let part = buffer.slice
            buffer = ByteWriter()
            try take(part, into: &chunks)
        }
        return chunks
    }

    /// Throws unless the whole file has been appended.
    public func finish() throws(KeyspaceFileError) {
        guard expected == .nothing else { throw .tooShort }
    }

    private mutating func take(
        _ part: ByteSlice,
        into chunks: inout [ByteSlice]
    ) throws(KeyspaceFileError) {
        if expected != .digest { digest.add(part) }
        offset += part.count
        switch expected {
        case .head:
            try KeyspaceFile.checkHead(part)
            (expected, expectedCount) = (.length, 4)
        case .length: try takeLength(part)
        case .chunk:
            hasChunks = true
            chunks.append(part)
            (expected, expectedCount) = (.length, 4)
        case .padding: (expected, expectedCount) = (.digest, SHA256.byteCount)
        case .digest, .nothing:
            guard part == digest.digest else { throw .damaged }
            expected = .nothing
        }
    }

    private mutating func takeLength(_ part: ByteSlice) throws(KeyspaceFileError) {
        var reader = ByteReader(part)
        let length = (try? reader.integer(UInt32.self)) ?? 0
        guard length == KeyspaceFile.endSign else {
            guard (1...Self.chunkBytesMax).contains(Int(length)) else {
                throw .malformed("a chunk of \(length) bytes")
            }
            (expected, expectedCount) = (.chunk, Int(length))
            return
        }
        guard hasChunks else { throw .malformed("missing header") }
        let padding = KeyspaceFile.padding(after: offset)
        (expected, expectedCount) =
            padding == 0 ? (.digest, SHA256.byteCount) : (.padding, padding)
    }
}
