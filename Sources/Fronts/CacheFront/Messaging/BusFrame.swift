internal import MartletCacheStore
internal import MartletController
internal import MartletModel
internal import MartletNodeRuntime

/// A peer note of the cache; those of the `NodeBus` have a second byte that no `CacheMessage` has.
///
///     0xf1 · 0xf8 · link: varint · a segment, or nothing if the sender does not know the link
enum CacheNote: PeerMessage, Sendable {
    static let kind = PeerMessageKind.cache
    private static let busTag: UInt8 = 0xf8

    case cache(CacheMessage)
    case bus(link: UInt64, ReliableStream.Segment?)

    init(decoding bytes: ByteSlice) throws(DecodeError) {
        var reader = ByteReader(bytes)
        try reader.skip(1)
        if try reader.byte() == Self.busTag {
            let link = try reader.varint()
            self = .bus(
                link: link,
                reader.isAtEnd ? nil : try ReliableStream.Segment(from: &reader)
            )
        } else {
            self = .cache(try CacheMessage(decoding: bytes))
        }
    }

    var encoded: ByteSlice {
        switch self {
        case .cache(let message): return message.encoded
        case .bus(let link, let segment):
            var writer = ByteWriter(capacity: 64 + (segment?.payload.count ?? 0))
            writer.byte(Self.kind.rawValue)
            writer.byte(Self.busTag)
            writer.varint(link)
            segment?.write(to: &writer)
            return writer.slice
        }
    }
}

/// A message on a link of the `NodeBus`.
///
///     verb: UInt8 · tenant: UInt32 · number: varint · words, each with its length
struct BusFrame: Sendable {
    enum Verb: UInt8 {
        /// The sender has `number >> 2` subscribers to a topic, whose kind is in the two low bits.
        case count

        /// The sender could not pass on a message of the tenant, `number` nanoseconds ago.
        case missed

        /// The `count` and `missed` frames that begin a link are complete.
        case synced

        /// A channel, with its kind in `number`, and a message.
        case publish

        /// The words of all shards for the question with this number.
        case answer

        /// The questions; a `barrier` only confirms the frames before it.
        case barrier, clients, release, replicas, endpoint
    }

    let verb: Verb
    var tenant = TenantID.default
    var number: UInt64 = 0
    var words: [ByteSlice] = []

    /// That of a `count` or `publish`.
    var topic: Audience.Topic? {
        guard let name = words.first, let kind = Audience.Topic.Kind(rawValue: UInt8(number & 3))
        else { return nil }
        return Audience.Topic(kind, name, of: tenant)
    }

    var encoded: ByteSlice {
        var writer = ByteWriter(capacity: words.reduce(16) { $0 + $1.count + 4 })
        writer.byte(verb.rawValue)
        writer.integer(tenant.number)
        writer.varint(number)
        for word in words { writer.lengthPrefixed(word) }
        return writer.slice
    }
}

extension BusFrame {
    init(_ verb: Verb, _ topic: Audience.Topic, count: Int = 0, message: ByteSlice = .empty) {
        let number = UInt64(count) << 2 | UInt64(topic.kind.rawValue)
        self.init(verb: verb, tenant: topic.tenant, number: number, words: [topic.name, message])
    }

    init(decoding bytes: ByteSlice) throws(DecodeError) {
        var reader = ByteReader(bytes)
        guard let verb = Verb(rawValue: try reader.byte()) else { throw .malformed("bus frame") }
        self.init(verb: verb, tenant: TenantID(try reader.integer()), number: try reader.varint())
        while !reader.isAtEnd { words.append(try reader.lengthPrefixed()) }
    }
}
