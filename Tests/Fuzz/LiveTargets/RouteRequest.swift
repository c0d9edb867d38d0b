/// One line of a route target's input: `USER METHOD TARGET`, any number of `|Header: value`, and `|BODY`.
///
/// The user `root` is the cluster admin, `app` has no permissions, and any other word is anonymous.
/// In samples, a leading `!` marks a request that must fail, and `=` one that needs no undoing.
/// A line contains no line break, so it cannot carry a second request past `allowedPrefixes`.
struct RouteRequest {
    /// Every route except those that take a peer's address, which the node would connect to.
    ///
    /// `POST /api/v1/nodes` is one of them, and is excluded by its method.
    private static let allowedPrefixes = [
        "/api/v1/": """
        acls apply audit backup cache cluster connections debug-bundle debug-profile diagnostics events
        export flag-sets groups health keyspaces mirrors moves nodes openapi prometheus query
        queues restores revocations services session slow-requests subjects tenants topics traffic
        upgrade trash user-groups users join-tokens
        """,
        "/v3/": """
        auth cluster/member/list cluster/member/promote cluster/member/remove election kv lease
        lock maintenance watch
        """,
        "/": """
        compatibility config console contexts flag-sets health livez metrics mode ofrep readyz
        schemas subjects version
        """,
    ].flatMap { base, names in names.split(whereSeparator: \.isWhitespace).map { base + $0 } }

    private static let waitingTargets = [
        "wait_ms", "/lock/", "/election/", "/watch", "/keepalive", "debug-profile",
    ]

    let user: String
    private let method: ArraySlice<UInt8>
    private let target: ArraySlice<UInt8>
    private let headers: [ArraySlice<UInt8>]
    private let body: [UInt8]

    /// Returns nil if the line is malformed or not allowed.
    init?(_ line: ArraySlice<UInt8>) {
        let capitals = UInt8(ascii: "A")...UInt8(ascii: "Z")
        let fields = line.split(separator: UInt8(ascii: "|"), omittingEmptySubsequences: false)
        let words = fields[0].split(separator: UInt8(ascii: " "))
        guard words.count == 3, !line.contains(where: "\r\n".utf8.contains),
            words[1].allSatisfy(capitals.contains), Self.isAllowed(words[2]),
            !(words[1].contains("POST".utf8) && words[2].starts(with: "/api/v1/nodes".utf8))
        else { return nil }
        user = String(decoding: words[0].drop(while: "!=".utf8.contains), as: UTF8.self)
        (method, target) = (words[1], words[2])
        headers = Array(fields.dropFirst().prefix { $0.first.map(capitals.contains) ?? false })
        body = Array(fields.dropFirst(1 + headers.count).joined(separator: "|".utf8))
    }

    /// Paths have no `..` in any spelling, because a backup's name becomes part of a file name.
    private static func isAllowed(_ target: ArraySlice<UInt8>) -> Bool {
        let path = target.prefix { $0 != UInt8(ascii: "?") }
        return allowedPrefixes.contains { path.starts(with: $0.utf8) }
            && !["..", "%2e", "%2E"].contains { path.contains($0.utf8) }
    }

    var isForGateway: Bool { target.starts(with: "/v3/".utf8) }

    /// Whether a correct node may wait, for an event or for the rest of the body, before it responds.
    var mayWait: Bool {
        Self.waitingTargets.contains { target.contains($0.utf8) } || has("Content-Length")
            || has("Transfer-Encoding")
    }

    func encoded(token: String?) -> [UInt8] {
        var defaults = [
            ("Host", "localhost"), ("Connection", "close"), ("Content-Type", "application/json"),
            ("Content-Length", "\(body.count)"),
        ]
        if let token { defaults.append(("Authorization", "Bearer " + token)) }
        var bytes = Array([method, target].joined(separator: " ".utf8))
        bytes += " HTTP/1.1\r\n".utf8
        for (name, value) in defaults where !has(name) { bytes += "\(name): \(value)\r\n".utf8 }
        for header in headers + [[]] {
            bytes += header
            bytes += "\r\n".utf8
        }
        return bytes + body
    }

    private func has(_ name: String) -> Bool {
        headers.contains { $0.lazy.map { $0 | 0x20 }.starts(with: name.lowercased().utf8) }
    }
}
