internal import FoundationEssentials

/// One line of a watch's response.
enum WatchEvent<Object: KubernetesObject>: Decodable, Sendable {
    case changed(Object)
    case deleted(Object)

    /// Nothing else has changed up to this resource version.
    case bookmark(String)

    private enum CodingKeys: CodingKey { case type, object }

    private struct Bookmark: Decodable {
        struct Metadata: Decodable { let resourceVersion: String }
        let metadata: Metadata
    }

    /// Throws the `KubernetesError` of an error event.
    init(from decoder: any Decoder) throws {
        let fields = try decoder.container(keyedBy: CodingKeys.self)
        switch try fields.decode(String.self, forKey: .type) {
        case "ADDED", "MODIFIED": self = .changed(try fields.decode(Object.self, forKey: .object))
        case "DELETED": self = .deleted(try fields.decode(Object.self, forKey: .object))
        case "BOOKMARK":
            let bookmark = try fields.decode(Bookmark.self, forKey: .object)
            self = .bookmark(bookmark.metadata.resourceVersion)
        default: throw try fields.decode(KubernetesError.self, forKey: .object)
        }
    }
}

/// Splits a watch's response into events, wherever its chunks end.
struct WatchDecoder<Object: KubernetesObject> {
    /// Well above the 3 MiB that the API server accepts for one object.
    static var lineBytesMax: Int { 16 << 20 }

    private var buffer: ArraySlice<UInt8> = []

    mutating func append(_ bytes: some Sequence<UInt8>) {
        buffer = ArraySlice(Array(buffer) + bytes)
    }

    /// Returns nil until a whole line has arrived.
    mutating func next() throws -> WatchEvent<Object>? {
        guard let end = buffer.firstIndex(of: UInt8(ascii: "\n")) else {
            guard buffer.count > Self.lineBytesMax else { return nil }
            throw KubernetesError(
                code: 410,
                message: "a watch event is larger than \(Self.lineBytesMax) bytes"
            )
        }
        defer { buffer = buffer[(end + 1)...] }
        return try KubernetesClient.decode(Data(buffer[..<end])) as WatchEvent<Object>
    }
}
