public import MartletModel

// A keyspace in a file of its own: what `Maintenance.Snapshot` streams, and `martlet snapshot
// restore` reads.
//
//     head     MRTLKEYS · format: UInt32 · zero: UInt32
//     chunk    length: UInt32 · bytes, as in the chunks of a snapshot file
//     end      0xffffffff: UInt32, then zeros up to a multiple of 512
//     digest   SHA-256 of all before: 32 bytes
//
// Little-endian. It is no bbolt file, but has that file's outer shape, as etcdctl keeps what it is
// sent only if the length is 32 above a multiple of 512. Alarms are left out: they are of members
// that will not be those of the cluster into which the file is restored. So is the key that signs
// tokens: whoever has a copy is not to be let in by it.

/// The layout of a saved keyspace.
public enum KeyspaceFile {
    /// The first byte of the chunks that a saved keyspace has, as in a replica's snapshot.
    public enum ChunkKind: UInt8, Sendable {
        case header = 2
        case records = 3
        case leases = 4
        case access = 9
    }

    public static let magic: ByteSlice = "MRTLKEYS"
    public static let format: UInt32 = 1
    public static let headByteCount = 16
    public static let endSign = UInt32.max

    /// Before the digest, the length is a multiple of it.
    public static let alignment = 512

    public static var head: ByteSlice {
        var writer = ByteWriter(capacity: headByteCount)
        writer.slice(magic)
        writer.integer(format)
        writer.integer(UInt32(0))
        return writer.slice
    }

    static func padding(after count: Int) -> Int { (alignment - count % alignment) % alignment }

    /// Checks the first 20 bytes of a file.
    public static func checkHead(_ bytes: ByteSlice) throws(KeyspaceFileError) {
        guard bytes.count >= headByteCount else { throw .tooShort }
        guard bytes[0..<8] == magic else {
            // bbolt's first page: its head of 16 bytes, then the magic number.
            let bolt = ByteSlice([0xed, 0xda, 0x0c, 0xed])
            throw bytes.count >= 20 && bytes[16..<20] == bolt ? .boltFile : .foreign
        }
        var reader = ByteReader(bytes[8..<bytes.count])
        let found = (try? reader.integer(UInt32.self)) ?? 0
        guard found <= format else {
            throw .newerFormat(found: found, supported: format)
        }
    }
}

/// Why a file is not restored.
public enum KeyspaceFileError: Error, Sendable, Equatable {
    /// It ends before it could say anything.
    case tooShort

    /// A snapshot of etcd itself, which `EtcdSnapshot` reads.
    case boltFile

    /// Neither that nor one of ours.
    case foreign

    case newerFormat(found: UInt32, supported: UInt32)

    /// Some of its bytes are not those that were saved.
    case damaged

    /// The bytes are those that were saved, and make no keyspace.
    case malformed(String)
}

extension KeyspaceFileError: CustomStringConvertible {
    public var description: String {
        switch self {
        case .tooShort: "the file is too short; it may be truncated"
        case .boltFile: "it is a bbolt file, saved from etcd itself"
        case .foreign: "it was not saved by Martlet or etcd"
        case .newerFormat(let found, let supported):
            "it has format \(found); this version reads up to \(supported)"
        case .damaged: "its SHA-256 digest does not match: the file is corrupt or truncated"
        case .malformed(let reason): "its content is malformed: \(reason)"
        }
    }
}
