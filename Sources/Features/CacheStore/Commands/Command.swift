internal import MartletBytes
public import MartletRESPWire

/// The commands that the cache serves, and the operations into which it splits them.
///
/// The commands of each type of value are consecutive. Nodes exchange names, never raw values.
public enum Command: UInt8, Sendable, CaseIterable {
    case get, set, setnx, setex, psetex, getset, getdel, getex, append, strlen, getrange, setrange,
        delifeq, mget, mset, msetnx
    case incr, decr, incrby, decrby, incrbyfloat
    case hset, hmset, hsetnx, hget, hmget, hgetall, hdel, hexists, hlen, hkeys, hvals, hstrlen,
        hincrby, hincrbyfloat, hrandfield, hscan
    case sadd, srem, scard, sismember, smismember, smembers, spop, srandmember, smove, sunion,
        sinter, sdiff, sunionstore, sinterstore, sdiffstore, sintercard, sscan
    case zadd, zincrby, zrem, zcard, zscore, zmscore, zrank, zrevrank, zcount, zlexcount, zrange,
        zrevrange, zrangebyscore, zrevrangebyscore, zrangebylex, zrevrangebylex, zrangestore,
        zremrangebyrank, zremrangebyscore, zremrangebylex, zpopmin, zpopmax, zmpop, zrandmember,
        zunion, zinter, zdiff, zunionstore, zinterstore, zdiffstore, zintercard, zscan
    case lpush, rpush, lpushx, rpushx, lpop, rpop, lmpop, llen, lindex, lrange, lpos, lset, linsert,
        lrem, ltrim, rpoplpush, lmove
    case del, unlink, exists, touch, type, expire, pexpire, expireat, pexpireat, ttl, pttl,
        expiretime, pexpiretime, persist, rename, renamenx, copy
    case scan, keys, dbsize, flushdb, flushall
    case multi, exec, discard, watch, unwatch
    case eval, evalsha, evalRO, evalshaRO, script
    case ping, echo, quit, reset, hello, auth, select, client, command, config, info, time

    /// The admin API's request for the size of each partition.
    case usage

    /// One element of `MGET`, which is null for any other type.
    case getstring

    /// What `WATCH` reads, and what `EXEC` checks first.
    case keyversion, checkversion

    /// Read and replace a whole key of any type, with its expiry.
    ///
    /// With a second argument, `exportkey` returns only the size of a key that has more bytes than that.
    case exportkey, importkey

    /// Execute a `KeyProgram` on a key if it exists; `rehearsekey` undoes it, and returns its replies.
    case rehearsekey, amendkey

    /// One partition's share of a command on all keys; the first argument is the partition.
    case partusage, partscan, partkeys, partflush, partscript

    /// Like `partusage` and `partflush`, but for one database instead of all.
    case partcount, partclear

    /// What a command's arguments refer to.
    public enum Target: Sendable {
        /// The first argument is the only key.
        case key

        /// Every argument is a key.
        case keys

        /// Keys and values in turn.
        case pairs

        /// Several keys that depend on each other; see `keys(in:)`.
        case compound

        /// The keys that a script declares.
        case script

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

    private static let names = allCases.map { "\($0)".replacing("RO", with: "_ro") }
    private static let byName = allCases.filter(\.isKeyword).map {
        (Keyword(stringLiteral: $0.name), $0)
    }
    .sorted { $0.0 < $1.0 }
    private static let otherNames = allCases.filter { !$0.isKeyword }.map {
        (bytes: Array($0.name.utf8), command: $0)
    }

    private var isKeyword: Bool { name.count <= 12 && !name.utf8.contains(UInt8(ascii: "_")) }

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
        let text = request[0]
        for (bytes, command) in Self.otherNames where bytes.count == text.count {
            let isEqual = bytes.indices.allSatisfy { position in
                let byte = text[position]
                return bytes[position] == (byte &- UInt8(ascii: "A") < 26 ? byte | 0x20 : byte)
            }
            guard isEqual else { continue }
            self = command
            return
        }
        return nil
    }

    /// In lower case.
    public var name: String { Self.names[Int(rawValue)] }

    public var signature: Signature {
        switch self {
        case .get, .strlen, .hgetall, .hlen, .hkeys, .hvals, .type, .ttl, .pttl, .expiretime,
            .pexpiretime, .getstring, .keyversion, .scard, .smembers, .zcard, .llen:
            Signature(2, .key, .read)
        case .hget, .hexists, .hstrlen, .checkversion, .sismember, .zscore, .lindex, .rehearsekey:
            Signature(3, .key, .read)
        case .hmget, .hscan, .smismember, .sscan, .zmscore, .zrank, .zrevrank, .zscan, .lpos:
            Signature(-3, .key, .read)
        case .hrandfield, .srandmember, .zrandmember, .exportkey: Signature(-2, .key, .read)
        case .zrange, .zrevrange, .zrangebyscore, .zrevrangebyscore, .zrangebylex, .zrevrangebylex:
            Signature(-4, .key, .read)
        case .getrange, .zcount, .zlexcount, .lrange: Signature(4, .key, .read)
        case .getdel, .incr, .decr: Signature(2, .key, [.read, .write])
        case .getex, .spop, .zpopmin, .zpopmax, .lpop, .rpop: Signature(-2, .key, [.read, .write])
        case .getset, .delifeq, .incrby, .decrby, .incrbyfloat: Signature(3, .key, [.read, .write])
        case .hincrby, .hincrbyfloat, .zincrby: Signature(4, .key, [.read, .write])
        case .persist: Signature(2, .key, .write)
        case .set, .hdel, .expire, .pexpire, .expireat, .pexpireat, .sadd, .srem, .zrem, .lpush,
            .rpush, .lpushx, .rpushx:
            Signature(-3, .key, .write)
        case .setnx, .append, .importkey, .amendkey: Signature(3, .key, .write)
        case .setex, .psetex, .setrange, .hsetnx, .zremrangebyrank, .zremrangebyscore,
            .zremrangebylex, .lset, .lrem, .ltrim:
            Signature(4, .key, .write)
        case .hset, .hmset, .zadd: Signature(-4, .key, .write)
        case .linsert: Signature(5, .key, .write)
        case .mget, .exists, .touch, .watch: Signature(-2, .keys, .read)
        case .del, .unlink: Signature(-2, .keys, .write)
        case .mset: Signature(-3, .pairs, .write)
        case .msetnx: Signature(-3, .compound, .write)
        case .sunion, .sinter, .sdiff: Signature(-2, .compound, .read)
        case .sintercard, .zunion, .zinter, .zdiff, .zintercard: Signature(-3, .compound, .read)
        case .rename, .renamenx, .rpoplpush: Signature(3, .compound, [.read, .write])
        case .copy, .sunionstore, .sinterstore, .sdiffstore:
            Signature(-3, .compound, [.read, .write])
        case .smove: Signature(4, .compound, [.read, .write])
        case .zunionstore, .zinterstore, .zdiffstore, .zmpop, .lmpop:
            Signature(-4, .compound, [.read, .write])
        case .lmove: Signature(5, .compound, [.read, .write])
        case .zrangestore: Signature(-5, .compound, [.read, .write])
        case .eval, .evalsha: Signature(-3, .script, [.read, .write])
        case .evalRO, .evalshaRO: Signature(-3, .script, .read)
        case .dbsize, .usage: Signature(1, .partitions, .read)
        case .scan: Signature(-2, .partitions, .read)
        case .keys: Signature(2, .partitions, .read)
        case .flushdb, .flushall: Signature(-1, .partitions, .write)
        case .partscript: Signature(-2, .partition, .read)
        case .partusage, .partcount: Signature(2, .partition, .read)
        case .partkeys: Signature(3, .partition, .read)
        case .partscan: Signature(6, .partition, .read)
        case .partflush, .partclear: Signature(2, .partition, .write)
        case .multi, .exec, .discard, .unwatch, .reset, .time: Signature(1, .connection, [])
        case .ping, .quit, .hello, .command, .info: Signature(-1, .connection, [])
        case .echo, .select: Signature(2, .connection, [])
        case .auth, .client, .config, .script: Signature(-2, .connection, [])
        }
    }

    /// Whether clients are told that the command is unknown.
    public var isInternal: Bool {
        switch self {
        case .usage, .getstring, .keyversion, .checkversion, .partusage, .partscan, .partkeys,
            .partflush, .partscript, .partcount, .partclear, .exportkey, .importkey, .rehearsekey,
            .amendkey:
            true
        default: false
        }
    }

    /// Whether the command works on hashes, sets, sorted sets or lists.
    public var isOnCollection: Bool { valueType != .string }

    /// Whether the work may far exceed what the request's size suggests.
    public var mayTakeLong: Bool {
        switch self {
        case .msetnx, .hrandfield, .rename, .renamenx, .copy, .eval, .evalsha, .evalRO, .evalshaRO,
            .script, .exportkey, .importkey, .partscript, .partcount, .partclear, .rehearsekey,
            .amendkey:
            true
        default: isOnCollection && valueType != .hash
        }
    }

    /// A command that works on any type, or on no key, counts as one on strings.
    var valueType: ValueType {
        switch rawValue {
        case Self.hset.rawValue...Self.hscan.rawValue: .hash
        case Self.sadd.rawValue...Self.sscan.rawValue: .set
        case Self.zadd.rawValue...Self.zscan.rawValue: .zset
        case Self.lpush.rawValue...Self.lmove.rawValue: .list
        default: .string
        }
    }

    /// What the request needs of its keys; options can make `SET` and `ZADD` reveal the value.
    public func access(for request: Request) -> Access {
        if self == .zadd {
            let options = (2..<request.count).lazy.map(request.keyword).prefix(
                while: Keyword.additionOptions.contains
            )
            return options.contains(.incr) ? [.read, .write] : .write
        }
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
    static let ch: Keyword = "ch"
    static let incr: Keyword = "incr"
    static let limit: Keyword = "limit"
    static let withscores: Keyword = "withscores"

    /// What may precede the first score of `ZADD`.
    static let additionOptions: [Keyword] = [.nx, .xx, .gt, .lt, .ch, .incr]
}
