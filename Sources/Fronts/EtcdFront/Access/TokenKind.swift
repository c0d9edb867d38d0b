internal import MartletController
internal import MartletModel
internal import MartletNodeRuntime

/// The issuer of a token, by its first bytes; none of the prefixes is a hexadecimal number.
enum TokenKind: Equatable {
    /// A `ClusterToken`.
    case cluster

    /// A JSON Web Token, whose header always begins with `ey` in base64.
    case bearer

    /// A `LoginToken` from `offset` on; in a tenant other than `default`, it follows `t`, the ID and a dot.
    case keyspace(TenantID, offset: Int)

    init(_ token: ByteSlice) {
        self = .keyspace(.default, offset: 0)
        guard token.count > 2 else { return }
        if token[0..<2] == ClusterToken.etcdPrefix {
            self = .cluster
        } else if token[0] == UInt8(ascii: "e"), token[1] == UInt8(ascii: "y") {
            self = .bearer
        } else if token[0] == UInt8(ascii: "t") {
            var (number, position): (UInt64, Int) = (0, 1)
            while position < min(token.count - 1, 11), (0x30...0x39).contains(token[position]) {
                number = number * 10 + UInt64(token[position] - 0x30)
                position += 1
            }
            guard token[position] == UInt8(ascii: "."), let id = UInt32(exactly: number), id != 0
            else { return }
            self = .keyspace(TenantID(id), offset: position + 1)
        }
    }

    /// The text that precedes a `LoginToken` of one of the tenant's keyspaces.
    static func prefix(of tenant: TenantID) -> String {
        tenant == .default ? "" : "t\(tenant.number)."
    }
}
