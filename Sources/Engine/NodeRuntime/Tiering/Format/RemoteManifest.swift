internal import Crypto
public import MartletController
public import MartletModel
public import MartletStreams

/// The secret with which a node encrypts manifests.
public struct ManifestKey: Sendable, Equatable {
    let secret: ByteSlice

    /// The secret under the node's wrapping key, which each manifest carries; never empty.
    let wrapped: ByteSlice

    public init(secret: ByteSlice, wrapped: ByteSlice) {
        self.secret = secret
        self.wrapped = wrapped
    }
}

/// A partition's topic and remote segments: all that is needed to read its objects without the cluster.
public struct RemoteManifest: Sendable, Equatable {
    /// The stored name, with the tenant's prefix.
    public var topic: String
    public var topicID: TopicID
    public var partition: Int
    public var partitionCount: Int
    public var settings: [TopicSetting]
    public var logStart: Offset
    public var segments: [RemoteSegment]

    /// Without a key, the segments' keys are left out; `salt` must be random.
    public func encoded(key: ManifestKey?, salt: ByteSlice) -> ByteSlice {
        var writer = ByteWriter()
        writer.slice(StoredManifest.magic)
        writer.integer(StoredManifest.format)
        writer.lengthPrefixed(key?.wrapped ?? .empty)
        writer.lengthPrefixed(salt)
        writer.integer(UInt32(segments.count))
        for segment in segments {
            writer.integer(segment.id.generation)
            writer.integer(segment.id.nonce)
            writer.byte(segment.encryptionKey == nil ? 0 : 1)
        }
        let cipher = StoredManifest.cipher(key?.secret, header: writer.slice)
        writer.lengthPrefixed(cipher.seal(body(withKeys: key != nil), block: nil))
        writer.integer(CRC32C.of(writer.slice))
        return writer.slice
    }

    private func body(withKeys: Bool) -> ByteSlice {
        var writer = ByteWriter()
        writer.lengthPrefixed(ByteSlice(topic))
        writer.integer(topicID.high)
        writer.integer(topicID.low)
        writer.integer(logStart.number)
        for number in [partition, partitionCount, settings.count] { writer.integer(UInt32(number)) }
        for setting in settings {
            writer.lengthPrefixed(ByteSlice(setting.name))
            writer.lengthPrefixed(ByteSlice(setting.value))
        }
        for var segment in segments {
            if !withKeys { segment.encryptionKey = nil }
            segment.encode(into: &writer)
        }
        return writer.slice
    }
}

extension RemoteManifest {
    /// Decodes a body that has been decrypted.
    public init(decoding bytes: ByteSlice) throws(DecodeError) {
        var reader = ByteReader(bytes)
        topic = try reader.lengthPrefixed().text
        topicID = TopicID(high: try reader.integer(), low: try reader.integer())
        logStart = Offset(try reader.integer())
        partition = Int(try reader.integer(UInt32.self))
        partitionCount = Int(try reader.integer(UInt32.self))
        (settings, segments) = ([], [])
        guard logStart >= .zero, partition < partitionCount,
            partitionCount <= Controller.partitionsOfTopicMax
        else { throw .malformed("invalid partition or log start") }
        for _ in 0..<(try reader.integer(UInt32.self)) {
            let name = try reader.lengthPrefixed().text
            settings.append(TopicSetting(name: name, value: try reader.lengthPrefixed().text))
        }
        while !reader.isAtEnd {
            let segment = try RemoteSegment(&reader)
            guard segment.baseOffset >= segments.last?.endOffset ?? .zero else {
                throw .malformed("remote segments out of order")
            }
            segments.append(segment)
        }
    }
}

/// A manifest object, whose header any node can read; docs/design/tiering.md has the layout.
public struct StoredManifest: Sendable {
    static let format: UInt32 = 1
    static let magic: ByteSlice = "MRTLMANI"

    /// Nil if the body is not encrypted.
    public let wrappedKey: ByteSlice?
    public private(set) var segments: [(id: RemoteSegment.ID, isEncrypted: Bool)] = []
    private let header: ByteSlice
    private let body: ByteSlice

    public init(_ bytes: ByteSlice) throws(DecodeError) {
        var reader = ByteReader(bytes)
        guard try reader.slice(8) == Self.magic, try reader.integer(UInt32.self) == Self.format
        else { throw .malformed("not a manifest of format \(Self.format)") }
        let wrapped = try reader.lengthPrefixed()
        wrappedKey = wrapped.isEmpty ? nil : wrapped
        _ = try reader.lengthPrefixed()
        for _ in 0..<(try reader.integer(UInt32.self)) {
            let id = RemoteSegment.ID(generation: try reader.integer(), nonce: try reader.integer())
            segments.append((id, try reader.byte() != 0))
        }
        header = bytes[0..<reader.position]
        body = try reader.lengthPrefixed()
        let checksum = CRC32C.of(bytes[0..<reader.position])
        guard try reader.integer(UInt32.self) == checksum, reader.isAtEnd else {
            throw .malformed("checksum mismatch")
        }
    }

    /// `secret` is the unwrapped ``wrappedKey``.
    public func open(secret: ByteSlice?) throws(DecodeError) -> RemoteManifest {
        try RemoteManifest(decoding: Self.cipher(secret, header: header).open(body, block: nil))
    }

    /// The key depends on the salted header, which makes it unique and authenticates the header.
    static func cipher(_ secret: ByteSlice?, header: ByteSlice) -> SegmentCipher {
        let code = secret.map {
            HMAC<SHA256>.authenticationCode(for: header.array, using: SymmetricKey(data: $0.array))
        }
        return SegmentCipher(key: code.map { ByteSlice([UInt8]($0)) })
    }
}
