internal import MartletKafkaWire
internal import MartletModel

/// A complete request that has not started.
enum InboundRequest {
    /// From a connection, without the size field.
    case frame(ByteSlice)

    /// From a feature of this node; it is charged for the size that its frame would have.
    indirect case typed(any KafkaMessage, KafkaRequestHeader, byteCount: Int)

    var byteCount: Int {
        switch self {
        case .frame(let bytes): bytes.count
        case .typed(_, _, let byteCount): byteCount
        }
    }

    /// Nil if it is unknown.
    var api: KafkaAPI? {
        switch self {
        case .frame(let bytes):
            bytes.count >= 2 && bytes[0] == 0 ? KafkaAPI(rawValue: Int16(bytes[1])) : nil
        case .typed(_, let header, _): header.api
        }
    }

    /// Whether it is a Produce request with acks=0.
    var expectsNoResponse: Bool {
        guard api == .produce, case .frame(let bytes) = self else { return false }
        var reader = KafkaReader(bytes, elementsMax: Limits.elementsOfRequestMax)
        guard let header = try? KafkaRequestHeader(decoding: &reader) else { return false }
        // The transactional ID comes first.
        if header.version >= 3 { _ = try? reader.optionalText() }
        return (try? reader.int16()) == 0
    }

    /// For quotas, a missing client ID is the empty one.
    var clientID: ByteSlice {
        switch self {
        case .frame(let bytes):
            var reader = KafkaReader(bytes, elementsMax: Limits.elementsOfRequestMax)
            return (try? KafkaRequestHeader(decoding: &reader))?.clientID ?? .empty
        case .typed(_, let header, _): return header.clientID ?? .empty
        }
    }
}
