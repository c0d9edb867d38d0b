public import MartletModel

/// One page of a list.
public struct Page<Item: Encodable>: Encodable {
    public var items: [Item]
    public var total: Int?
    public var nextCursor: String?

    public init(items: [Item], total: Int? = nil, nextCursor: String? = nil) {
        self.items = items
        self.total = total
        self.nextCursor = nextCursor
    }

    public func with<Other>(_ items: [Other]) -> Page<Other> {
        Page<Other>(items: items, total: total, nextCursor: nextCursor)
    }
}

/// The `search`, `limit` and `cursor` of a request for a list that is sorted by name.
///
/// The cursor is the last name, so paging neither repeats nor skips items while others come and go.
public struct PageRequest: Sendable {
    public static let parameters = ["search", "limit", "cursor"]

    private let search: TextSearch
    private let limit: Int
    private let last: ByteSlice?

    public init(_ request: APIRequest) throws(APIError) {
        search = try request.search()
        limit = try request.limit
        last = try request.cursor
    }

    /// Returns the items of the page, and an empty page that says what follows them.
    public func select<Item>(
        _ all: [Item],
        by name: (Item) -> String
    ) -> (items: [Item], page: Page<Never>) {
        let matching = all.map { (name: ByteSlice(name($0)), item: $0) }
            .filter { search.matches($0.name) }.sorted { $0.name < $1.name }
        let rest = matching.drop { entry in last.map { entry.name <= $0 } ?? false }
        let items = rest.prefix(limit)
        let next = rest.count > limit ? items.last.map { Cursor.text(of: $0.name) } : nil
        return (items.map(\.item), Page(items: [], total: matching.count, nextCursor: next))
    }
}

/// The text form of a cursor: base64url without padding.
public enum Cursor {
    public static let invalid = APIError(
        .invalidRequest,
        "cursor is not the next_cursor of this list"
    )

    public static func text(of bytes: ByteSlice) -> String {
        Base64.encode(bytes).text.replacing("+", with: "-").replacing("/", with: "_").filter {
            $0 != "="
        }
    }

    public static func bytes(of text: String) throws(APIError) -> ByteSlice {
        let padding = String(repeating: "=", count: (4 - text.utf8.count % 4) % 4)
        let standard = text.replacing("-", with: "+").replacing("_", with: "/") + padding
        guard let bytes = Base64.decode(Array(standard.utf8)) else { throw invalid }
        return ByteSlice(bytes)
    }
}

extension APIRequest {
    public var cursor: ByteSlice? {
        get throws(APIError) {
            guard let text = self["cursor"], !text.isEmpty else { return nil }
            return try Cursor.bytes(of: text)
        }
    }
}

extension Page: Decodable where Item: Decodable {}
extension Page: Sendable where Item: Sendable {}
