internal import MartletCryptography
public import MartletModel

/// Turns the chunks of a saved keyspace into the bytes of its file.
public struct KeyspaceFileFramer: Sendable {
    private var hash = SHA256()
    private var offset = 0

    public init() {}

    /// The length of a file without its digest; `chunkBytes` is the total of its chunks.
    public static func byteCount(chunkCount: Int, chunkBytes: Int) -> Int {
        let count = KeyspaceFile.headByteCount + 4 * chunkCount + chunkBytes + 4
        return count + KeyspaceFile.padding(after: count)
    }

    /// The last bytes of the file, which follow those of `end()`.
    public var digest: ByteSlice { hash.digest }

    /// Returns the file's next bytes; the first call includes the head.
    public mutating func frame(_ chunk: ByteSlice) -> [ByteSlice] {
        var prefix = ByteWriter()
        if offset == 0 { prefix.slice(KeyspaceFile.head) }
        prefix.integer(UInt32(chunk.count))
        return [add(prefix.slice), add(chunk)]
    }

    /// Returns the end marker and the padding.
    public mutating func end() -> ByteSlice {
        var end = ByteWriter()
        end.integer(KeyspaceFile.endSign)
        for _ in 0..<KeyspaceFile.padding(after: offset + 4) { end.byte(0) }
        return add(end.slice)
    }

    private mutating func add(_ bytes: ByteSlice) -> ByteSlice {
        hash.add(bytes)
        offset += bytes.count
        return bytes
    }
}
