internal import MartletCryptography
internal import MartletFormats
internal import MartletKeyspace
internal import MartletModel

/// One version of a key, as `KeyspaceCodec` encodes it.
struct EncodedVersion: Sendable {
    let position: ChangePosition
    let bytes: ByteSlice

    var digest: ByteSlice { SHA256.of(bytes) }

    static func all(in bytes: ByteSlice) throws -> [EncodedVersion] {
        var (reader, versions) = (ByteReader(bytes), [EncodedVersion]())
        while !reader.isAtEnd {
            let start = reader.position
            let position = try KeyspaceCodec.record(from: &reader).position
            versions.append(
                EncodedVersion(position: position, bytes: bytes[start..<reader.position])
            )
        }
        return versions
    }
}
