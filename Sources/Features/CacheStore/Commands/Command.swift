public import MartletRESPWire

/// The commands that the cache serves, and the operations into which it splits them.
public enum Command: UInt8, Sendable, CaseIterable {
    case get, set, setnx, setex, psetex, getset, getdel, getex, append, strlen, getrange, setrange,
        delifeq, mget, mset
    case incr, decr, incrby, decrby, incrbyfloat
    case hset, hmset, hsetnx, hget, hmget, hgetall, hdel, hexists, hlen, hkeys, hvals, hstrlen,
        hincrby, hincrbyfloat, hscan
    case del, unlink, exists, touch, type, expire, pexpire, expireat, pexpireat, ttl, pttl,
        expiretime, pexpiretime, persist
    case scan, keys, dbsize, flushdb, flushall
    case multi, exec, discard, watch, unwatch
    case ping, echo, quit, reset, hello, auth, select, client, command, config, info, time

    /// The admin API's request for the size of each partition.
    case usage

    /// One element of `MGET`, which is null for a hash.
    case getstring

    /// What `WATCH` reads, and what `EXEC` checks first.
    case keyversion, checkversion

    /// One partition's share of a command on all keys; the first argument is the partition.
    case partusage, partscan, partkeys, partflush

    /// What a command's arguments refer to.
    public enum Target: Sendable {
        /// The first argument is the only key.
        case key

        /// Every argument is a key.
        case keys

        /// Keys and values in turn.
        case pairs

        /// All keys of the tenant.
        case partitions
        case partition
        case connection
    }

    public struct Access: OptionSet, Sendable {
        public let rawValue: UInt8

        public init(rawValue: UInt8) { self.rawValue = rawValue }

        public static var read: Access { Access(rawValue: 1) }
        public static var write: Access { Access(rawValue: 2) }
    }

    public struct Signature: Sendable {
        /// The number of arguments with the name; if it is negative, the least number.
        public let arity: Int
        public let target: Target
        public let access: Access

        fileprivate init(_ arity: Int, _ target: Target, _ access: Access) {
            self.arity = arity
            self.target = target
            self.access = access
        }

        public func accepts(argumentCount count: Int) -> Bool {
            arity < 0 ? count >= -arity : count == arity
        }
    }

    private static let names = allCases.map { "\($0)" }
    private static let byName = allCases.map { (Keyword(stringLiteral: $0.name), $0) }
        .sorted { $0.0 < $1.0 }

    /// The command that a request names, in any case.
    public init?(_ request: Request) {
        let name = request.keyword(0)
        var (lower, upper) = (0, Self.byName.count)
        while lower < upper {
            let middle = (lower + upper) / 2
            let (candidate, command) = Self.byName[middle]
            if candidate == name {
                self = command
                return
            }
            if candidate < name { lower = middle + 1 } else { upper = middle }
        }
        return nil
    }

    /// In lower case.
    public var name: String { Self.names[Int(rawValue)] }

    public var signature: Signature {
        switch self {
        case .get, .strlen, .hgetall, .hlen, .hkeys, .hvals, .type, .ttl, .pttl, .expiretime,
            .pexpiretime, .getstring, .keyversion:
            Signature(2, .key, .read)
        case .hget, .hexists, .hstrlen, .checkversion: Signature(3, .key, .read)
        case .hmget, .hscan: Signature(-3, .key, .read)
        case .getrange: Signature(4, .key, .read)
        case .getdel, .incr, .decr: Signature(2, .key, [.read, .write])
        case .getex: Signature(-2, .key, [.read, .write])
        case .getset, .delifeq, .incrby, .decrby, .incrbyfloat: Signature(3, .key, [.read, .write])
        case .hincrby, .hincrbyfloat: Signature(4, .key, [.read, .write])
        case .persist: Signature(2, .key, .write)
        case .set, .hdel, .expire, .pexpire, .expireat, .pexpireat: Signature(-3, .key, .write)
        case .setnx, .append: Signature(3, .key, .write)
        case .setex, .psetex, .setrange, .hsetnx: Signature(4, .key, .write)
        case .hset, .hmset: Signature(-4, .key, .write)
        case .mget, .exists, .touch, .watch: Signature(-2, .keys, .read)
        case .del, .unlink: Signature(-2, .keys, .write)
        case .mset: Signature(-3, .pairs, .write)
        case .dbsize, .usage: Signature(1, .partitions, .read)
        case .scan: Signature(-2, .partitions, .read)
        case .keys: Signature(2, .partitions, .read)
        case .flushdb, .flushall: Signature(-1, .partitions, .write)
        case .partusage: Signature(2, .partition, .read)
        case .partkeys: Signature(3, .partition, .read)
        case .partscan: Signature(6, .partition, .read)
        case .partflush: Signature(2, .partition, .write)
        case .multi, .exec, .discard, .unwatch, .reset, .time: Signature(1, .connection, [])
        case .ping, .quit, .hello, .command, .info: Signature(-1, .connection, [])
        case .echo, .select: Signature(2, .connection, [])
        case .auth, .client, .config: Signature(-2, .connection, [])
        }
    }

    /// Whether clients are told that the command is unknown.
    public var isInternal: Bool {
        switch self {
        case .usage, .getstring, .keyversion, .checkversion, .partusage, .partscan, .partkeys,
            .partflush:
            true
        default: false
        }
    }

    public var isOnHash: Bool {
        switch self {
        case .hset, .hmset, .hsetnx, .hget, .hmget, .hgetall, .hdel, .hexists, .hlen, .hkeys,
            .hvals, .hstrlen, .hincrby, .hincrbyfloat, .hscan:
            true
        default: false
        }
    }

    /// What the request needs of its keys; options can make `SET` reveal the value.
    public func access(for request: Request) -> Access {
        guard self == .set, request.count > 3 else { return signature.access }
        let reads = (3..<request.count).contains {
            request.keyword($0) == .get || request.keyword($0) == .ifeq
        }
        return reads ? [.read, .write] : .write
    }

    /// Whether the request's effect and reply do not depend on what the key holds.
    public func isBlindWrite(_ request: Request) -> Bool {
        guard self == .set else { return self == .setex || self == .psetex }
        return request.count == 3 || request.count == 5 && [.ex, .px].contains(request.keyword(3))
    }
}

// The options of the commands; a literal would be packed again at every use.
extension Keyword {
    static let nx: Keyword = "nx"
    static let xx: Keyword = "xx"
    static let gt: Keyword = "gt"
    static let lt: Keyword = "lt"
    static let get: Keyword = "get"
    static let ifeq: Keyword = "ifeq"
    static let ex: Keyword = "ex"
    static let px: Keyword = "px"
    static let exat: Keyword = "exat"
    static let pxat: Keyword = "pxat"
    static let keepttl: Keyword = "keepttl"
    static let persist: Keyword = "persist"
}
