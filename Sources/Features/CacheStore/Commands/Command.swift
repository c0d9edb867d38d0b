public import MartletFormats
internal import MartletModel

/// The commands that the cache serves, and the operations into which it splits them.
///
/// The commands of each family are consecutive. Nodes exchange names, never raw values.
public enum Command: UInt16, Sendable, CaseIterable {
    case get, set, setnx, setex, psetex, getset, getdel, getex, append, strlen, getrange, substr,
        setrange, delifeq, mget, mset, msetnx, msetex, lcs
    case incr, decr, incrby, decrby, incrbyfloat
    case getbit, setbit, bitcount, bitpos, bitfield, bitfieldRO, bitop
    case pfadd, pfcount, pfmerge
    case hset, hmset, hsetnx, hget, hmget, hgetall, hdel, hexists, hlen, hkeys, hvals, hstrlen,
        hincrby, hincrbyfloat, hrandfield, hscan
    case hexpire, hpexpire, hexpireat, hpexpireat, httl, hpttl, hexpiretime, hpexpiretime, hpersist,
        hgetex, hsetex, hgetdel
    case sadd, srem, scard, sismember, smismember, smembers, spop, srandmember, smove, sunion,
        sinter, sdiff, sunionstore, sinterstore, sdiffstore, sintercard, sscan
    case zadd, zincrby, zrem, zcard, zscore, zmscore, zrank, zrevrank, zcount, zlexcount, zrange,
        zrevrange, zrangebyscore, zrevrangebyscore, zrangebylex, zrevrangebylex, zrangestore,
        zremrangebyrank, zremrangebyscore, zremrangebylex, zpopmin, zpopmax, zmpop, bzpopmin,
        bzpopmax, bzmpop, zrandmember, zunion, zinter, zdiff, zunionstore, zinterstore, zdiffstore,
        zintercard, zscan
    case geoadd, geodist, geohash, geopos, geosearch, geosearchstore, georadius, georadiusRO,
        georadiusbymember, georadiusbymemberRO
    case lpush, rpush, lpushx, rpushx, lpop, rpop, lmpop, llen, lindex, lrange, lpos, lset, linsert,
        lrem, ltrim, rpoplpush, lmove, blpop, brpop, brpoplpush, blmove, blmpop
    case xadd, xlen, xrange, xrevrange, xdel, xtrim, xack, xpending, xclaim, xautoclaim, xsetid,
        xgroup, xinfo, xread, xreadgroup

    /// Replies with the words of an `XREAD`, in which each `$` is the last ID of its stream.
    case xreadpin

    case del, unlink, exists, touch, type, expire, pexpire, expireat, pexpireat, ttl, pttl,
        expiretime, pexpiretime, persist, rename, renamenx, copy, move, dump, restore, sort, sortRO,
        object, memory
    case scan, keys, dbsize, randomkey, flushdb, flushall
    case multi, exec, discard, watch, unwatch
    case eval, evalsha, evalRO, evalshaRO, script
    case subscribe, unsubscribe, psubscribe, punsubscribe, ssubscribe, sunsubscribe, publish,
        spublish, pubsub
    case ping, echo, quit, reset, hello, auth, select, client, command, config, info, time, cluster,
        readonly, readwrite, asking, wait, waitaof, role, lastsave, slowlog, latency, acl

    /// The size of each home of the tenant's keys.
    case usage

    /// One element of `MGET`, which is null for any other type.
    case getstring

    /// What `WATCH` reads, and what `EXEC` checks first.
    case keyversion, checkversion

    /// Read and replace a whole key of any type, with its expiry.
    ///
    /// With a second argument, `exportkey` returns only the size of a key that has more bytes than that.
    case exportkey, importkey

    /// A change of a node's scripts; its first argument is unused.
    case partscript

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

    /// The commands that one file implements.
    public enum Family: Sendable {
        case string, bitmap, hyperLogLog, hash, fieldExpiry, set, zset, geo, list, stream

        /// Those that work on any type, or on no key.
        case general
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
        let (name, byName) = (request.keyword(0), Self.byName)
        var (lower, upper) = (0, byName.count)
        while lower < upper {
            let middle = (lower + upper) / 2
            let (candidate, command) = byName[middle]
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

    public var signature: Signature { Self.signatures[Int(rawValue)] }

    private static let signatures = allCases.map(\.declaredSignature)

    private var declaredSignature: Signature {
        switch self {
        case .get, .strlen, .hgetall, .hlen, .hkeys, .hvals, .type, .ttl, .pttl, .expiretime,
            .pexpiretime, .getstring, .keyversion, .scard, .smembers, .zcard, .llen, .xlen, .dump:
            Signature(2, .key, .read)
        case .hget, .hexists, .hstrlen, .checkversion, .sismember, .zscore, .lindex, .getbit:
            Signature(3, .key, .read)
        case .hmget, .hscan, .smismember, .sscan, .zmscore, .zrank, .zrevrank, .zscan, .lpos,
            .bitpos, .xpending:
            Signature(-3, .key, .read)
        case .hrandfield, .srandmember, .zrandmember, .exportkey, .bitcount, .bitfieldRO, .geohash,
            .geopos:
            Signature(-2, .key, .read)
        case .zrange, .zrevrange, .zrangebyscore, .zrevrangebyscore, .zrangebylex, .zrevrangebylex,
            .geodist, .xrange, .xrevrange:
            Signature(-4, .key, .read)
        case .getrange, .substr, .zcount, .zlexcount, .lrange: Signature(4, .key, .read)
        case .getdel, .incr, .decr: Signature(2, .key, [.read, .write])
        case .getex, .spop, .zpopmin, .zpopmax, .lpop, .rpop, .bitfield:
            Signature(-2, .key, [.read, .write])
        case .getset, .delifeq, .incrby, .decrby, .incrbyfloat: Signature(3, .key, [.read, .write])
        case .hincrby, .hincrbyfloat, .zincrby, .setbit: Signature(4, .key, [.read, .write])
        case .persist: Signature(2, .key, .write)
        case .set, .hdel, .expire, .pexpire, .expireat, .pexpireat, .sadd, .srem, .zrem, .lpush,
            .rpush, .lpushx, .rpushx, .xdel, .xsetid:
            Signature(-3, .key, .write)
        case .setnx, .append, .importkey: Signature(3, .key, .write)
        case .setex, .psetex, .setrange, .hsetnx, .zremrangebyrank, .zremrangebyscore,
            .zremrangebylex, .lset, .lrem, .ltrim:
            Signature(4, .key, .write)
        case .hset, .hmset, .zadd, .xtrim, .xack, .restore: Signature(-4, .key, .write)
        case .linsert: Signature(5, .key, .write)
        case .pfadd: Signature(-2, .key, .write)
        case .geoadd, .xadd, .hpersist: Signature(-5, .key, .write)
        case .hexpire, .hpexpire, .hexpireat, .hpexpireat, .hsetex: Signature(-6, .key, .write)
        case .httl, .hpttl, .hexpiretime, .hpexpiretime: Signature(-5, .key, .read)
        case .hgetex, .hgetdel: Signature(-5, .key, [.read, .write])
        case .xclaim, .xautoclaim: Signature(-6, .key, [.read, .write])
        case .mget, .exists, .touch, .watch: Signature(-2, .keys, .read)
        case .del, .unlink: Signature(-2, .keys, .write)
        case .mset: Signature(-3, .pairs, .write)
        case .eval, .evalsha: Signature(-3, .script, [.read, .write])
        case .evalRO, .evalshaRO: Signature(-3, .script, .read)
        case .dbsize, .randomkey, .usage: Signature(1, .partitions, .read)
        case .scan: Signature(-2, .partitions, .read)
        case .keys: Signature(2, .partitions, .read)
        case .flushdb, .flushall: Signature(-1, .partitions, .write)
        case .partscript: Signature(-2, .partition, .read)
        case .multi, .exec, .discard, .unwatch, .reset, .time, .readonly, .readwrite, .asking,
            .role, .lastsave:
            Signature(1, .connection, [])
        case .ping, .quit, .hello, .command, .info, .unsubscribe, .punsubscribe, .sunsubscribe:
            Signature(-1, .connection, [])
        case .echo, .select: Signature(2, .connection, [])
        case .auth, .client, .config, .script, .subscribe, .psubscribe, .ssubscribe, .pubsub,
            .cluster, .slowlog, .latency, .acl:
            Signature(-2, .connection, [])
        case .publish, .spublish, .wait: Signature(3, .connection, [])
        case .waitaof: Signature(4, .connection, [])
        default: compoundSignature
        }
    }

    private var compoundSignature: Signature {
        let (arity, access): (Int, Access) =
            switch self {
            case .msetnx: (-3, .write)
            case .msetex: (-4, .write)
            case .sunion, .sinter, .sdiff, .pfcount, .sortRO, .object, .memory, .xinfo: (-2, .read)
            case .sintercard, .zunion, .zinter, .zdiff, .zintercard, .lcs: (-3, .read)
            case .xread, .xreadpin: (-4, .read)
            case .georadiusbymemberRO: (-5, .read)
            case .georadiusRO: (-6, .read)
            case .geosearch: (-7, .read)
            case .rename, .renamenx, .rpoplpush, .move: (3, [.read, .write])
            case .smove, .brpoplpush: (4, [.read, .write])
            case .lmove: (5, [.read, .write])
            case .blmove: (6, [.read, .write])
            case .pfmerge, .sort, .xgroup: (-2, [.read, .write])
            case .copy, .sunionstore, .sinterstore, .sdiffstore, .blpop, .brpop, .bzpopmin,
                .bzpopmax:
                (-3, [.read, .write])
            case .zunionstore, .zinterstore, .zdiffstore, .zmpop, .lmpop, .bitop:
                (-4, [.read, .write])
            case .zrangestore, .blmpop, .bzmpop, .georadiusbymember: (-5, [.read, .write])
            case .georadius: (-6, [.read, .write])
            case .xreadgroup: (-7, [.read, .write])
            case .geosearchstore: (-8, [.read, .write])
            default: preconditionFailure("\(self) has no signature")
            }
        return Signature(arity, .compound, access)
    }

    /// Whether clients are told that the command is unknown.
    public var isInternal: Bool {
        switch self {
        case .usage, .getstring, .keyversion, .checkversion, .partscript, .exportkey, .importkey,
            .xreadpin:
            true
        default: false
        }
    }

    /// Whether the command needs a key of another type than a string.
    public var isOnCollection: Bool {
        ![.string, .bitmap, .hyperLogLog, .general].contains(family)
    }

    /// Whether the command can store what 0.2.0 cannot read.
    var needsFinalizedUpgrade: Bool {
        family == .stream || family == .fieldExpiry || self == .restore
    }

    /// Whether the command can use keys that its request does not name.
    public var reachesOtherKeys: Bool {
        [.sort, .sortRO, .copy, .move].contains(self)
            || [.script, .partitions].contains(signature.target)
    }

    /// Whether the work may far exceed what the request's size suggests.
    public var mayTakeLong: Bool {
        switch family {
        case .string, .hash, .general:
            ![.key, .keys, .pairs, .connection].contains(signature.target)
                || [.hrandfield, .dump, .restore, .exportkey, .importkey, .script].contains(self)
        default: true
        }
    }

    public var family: Family {
        switch rawValue {
        case ...Self.incrbyfloat.rawValue: .string
        case ...Self.bitop.rawValue: .bitmap
        case ...Self.pfmerge.rawValue: .hyperLogLog
        case ...Self.hscan.rawValue: .hash
        case ...Self.hgetdel.rawValue: .fieldExpiry
        case ...Self.sscan.rawValue: .set
        case ...Self.zscan.rawValue: .zset
        case ...Self.georadiusbymemberRO.rawValue: .geo
        case ...Self.blmpop.rawValue: .list
        case ...Self.xreadpin.rawValue: .stream
        default: .general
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
        if [.sort, .georadius, .georadiusbymember].contains(self),
            storedKeyIndex(in: request) == nil
        {
            return .read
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
