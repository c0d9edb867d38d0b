public import MartletEtcdWire
public import MartletModel

/// Keeps JSON whose strings are too slow to compare out of system keyspaces (docs/design/administration.md).
///
/// It covers direct writes. Services check their own requests, and load whatever is stored.
public enum SystemValueCheck {
    public static let problem = "the value has too many combining marks in a row"

    /// The bytes outside ASCII that a value's strings with long combining runs may have in total.
    public static let allowance = 2 << 10

    /// A value is one JSON text, or a line of JSON that another text follows.
    public static func rejects(_ value: ByteSlice) -> Bool {
        guard value.count > allowance else { return false }
        let bytes = value.array
        if isCostly(bytes[...]) { return true }
        guard let end = bytes.firstIndex(of: UInt8(ascii: "\n")) else { return false }
        return isCostly(bytes[..<end]) || isCostly(bytes[(end + 1)...])
    }

    /// The values that a request may store; none if it is malformed, which its handler reports.
    public static func values(
        in message: ByteSlice,
        of method: EtcdMethod,
        operationsMax: Int
    ) -> [ByteSlice] {
        do {
            switch method {
            case .put: return [try PutRequest(decoding: message).value]
            case .campaign: return [try CampaignRequest(decoding: message).value]
            case .proclaim: return [try ProclaimRequest(decoding: message).value]
            case .txn: return values(in: try TxnRequest(decoding: message, allowing: operationsMax))
            case .importKeyspace:
                let request = try ImportKeyspaceRequest(decoding: message)
                if case .chunk(let chunk) = request.step { return chunk.versions.map(\.value) }
                return request.mirror?.versions.map(\.value) ?? []
            default: return []
            }
        } catch {
            return []
        }
    }

    private static func values(in request: TxnRequest) -> [ByteSlice] {
        (request.success + request.failure).flatMap { operation -> [ByteSlice] in
            switch operation.request {
            case .requestPut(let put): [put.value]
            case .requestTxn(let nested): values(in: nested)
            case .requestRange, .requestDeleteRange, nil: []
            }
        }
    }

    private static func isCostly(_ json: ArraySlice<UInt8>) -> Bool {
        var rest = allowance
        return JSONReader.containsString(in: json) { text in
            if text.hasLongCombiningRun { rest -= text.utf8.count(where: { $0 >= 0x80 }) }
            return rest < 0
        }
    }
}
