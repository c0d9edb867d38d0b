internal import MartletModel

/// A buffered CRC-32C over versions as etcd stores them: a revision's bytes, then protobuf.
///
/// An evicted value contributes through its stored checksum, so a hash reads no file.
struct VersionDigest {
    /// The bytes not yet hashed.
    var gathered = ByteWriter(capacity: 1024)
    private var checksum = CRC32C()

    mutating func add(_ version: KeyVersion) {
        encode(version)
        if gathered.count >= KeyspaceLimits.hashedAtOnceBytes { flush() }
    }

    mutating func finish() -> UInt32 {
        flush()
        return checksum.value
    }

    private mutating func flush() {
        checksum.add(gathered.bytes)
        gathered.removeAll(keepingCapacity: true)
    }

    private mutating func encode(_ version: KeyVersion) {
        gathered.integer(version.position.revision.number.bigEndian)
        gathered.byte(UInt8(ascii: "_"))
        gathered.integer(version.position.sub.bigEndian)
        if version.isTombstone { gathered.byte(UInt8(ascii: "t")) }
        write(version.key, field: 1)
        // A tombstone's `KeyValue` has nothing but the key.
        guard !version.isTombstone else { return }
        write(version.createRevision.number, field: 2)
        write(version.position.revision.number, field: 3)
        write(version.version, field: 4)
        switch version.value {
        case .resident(let bytes): write(bytes, field: 5)
        case .evicted(let digest):
            gathered.byte(5 << 3 | 2)
            gathered.varint(UInt64(digest.byteCount))
            flush()
            checksum.add(digest.checksum, ofBytes: Int(digest.byteCount))
        }
        write(version.lease.number, field: 6)
    }

    /// Bytes, length first; protobuf leaves out what is empty.
    private mutating func write(_ bytes: ByteSlice, field: UInt8) {
        guard !bytes.isEmpty else { return }
        gathered.byte(field << 3 | 2)
        gathered.lengthPrefixed(bytes)
    }

    /// A number as varint; protobuf leaves out zero.
    private mutating func write(_ number: Int64, field: UInt8) {
        guard number != 0 else { return }
        gathered.byte(field << 3)
        gathered.varint(UInt64(bitPattern: number))
    }
}
