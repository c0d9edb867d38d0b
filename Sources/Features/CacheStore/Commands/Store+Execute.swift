internal import MartletBytes
public import MartletController
public import MartletRESPWire

extension Store {
    /// `KEYS` holds up the node while it runs, so it is rejected for a tenant with more keys here.
    static let listedKeysMax = 100_000

    /// Executes a request with a valid arity on one key, and writes exactly one reply.
    public func execute(
        _ command: Command,
        _ request: Request,
        on key: CacheKey,
        of tenant: TenantID,
        now: Int64,
        reply: inout RESPWriter
    ) {
        guard key.bytes.count <= CacheKey.bytesMax else { return reply.error(.keyTooLarge) }
        withKey(key, of: tenant, now: now) { slot in
            do throws(CommandError) {
                try slot.execute(command, request, &reply)
            } catch {
                reply.error(error)
            }
        }
    }

    /// Executes one of the operations on a whole partition.
    public func execute(
        _ command: Command,
        _ request: Request,
        onPartition partition: Int,
        of tenant: TenantID,
        now: Int64,
        reply: inout RESPWriter
    ) {
        if command == .partflush {
            drop(partition: partition, of: tenant)
            return reply.ok()
        }
        if command == .partkeys, usage(of: tenant).keys > Self.listedKeysMax {
            return reply.error("ERR a node has more than \(Self.listedKeysMax) keys: use SCAN")
        }
        let table = table(partition, of: tenant) ?? EntryTable()
        func keys(in range: Range<Int>, matching pattern: ByteSlice, type: Keyword) -> [ByteSlice] {
            let (glob, isAnyType, isHash) = (Glob(pattern), type == "any", type == "hash")
            workBytes &+= glob.cost(ofMatching: table.entries[range])
            return table.entries[range].lazy.filter {
                !$0.isExpired(at: now) && (isAnyType || ($0.fields != nil) == isHash)
                    && glob.matches($0.key)
            }.map(\.key)
        }
        switch command {
        case .partkeys: reply.bulks(keys(in: 0..<table.count, matching: request[2], type: "any"))
        case .partscan:
            let cursor = UInt64(clamping: request[2].integer ?? 0)
            let limit = max(1, Int(clamping: request[3].integer ?? 0))
            let range = table.scanRange(from: cursor, count: limit)
            reply.array(3)
            reply.integer(range.lowerBound)
            reply.integer(range.count)
            reply.bulks(keys(in: range, matching: request[4], type: request.keyword(5)))
        default:
            reply.array(2)
            reply.integer(table.count)
            reply.integer(table.count == 0 ? 0 : table.byteCount)
        }
    }
}

extension KeySlot {
    /// Writes the reply, unless it throws.
    fileprivate mutating func execute(
        _ command: Command,
        _ request: Request,
        _ reply: inout RESPWriter
    ) throws(CommandError) {
        switch command {
        case .get:
            noteRead()
            reply.bulk(try string())
        case .set: try set(request, &reply)
        case .getstring:
            noteRead()
            reply.bulk(try? string())
        case .del, .unlink:
            reply.flag(exists)
            remove()
        case .exists: reply.flag(exists)
        case .touch:
            noteRead()
            reply.flag(exists)
        case .type: reply.status(!exists ? "none" : isHash ? "hash" : "string")
        case .keyversion:
            store.lastVersion += 1
            reply.integer(space.watch(key.hash, fresh: store.lastVersion))
        case .checkversion: reply.flag(space.version(of: key.hash) == (try request.integer(2)))
        case .expire, .pexpire, .expireat, .pexpireat: try expire(command, request, &reply)
        case .ttl, .pttl, .expiretime, .pexpiretime: reply.integer(expiry(as: command))
        case .persist:
            reply.flag(expiresAt != 0)
            if expiresAt != 0 { update { $0.expiresAt = 0 } }
        case .incr, .decr, .incrby, .decrby, .incrbyfloat: try count(command, request, &reply)
        case _ where command.isOnHash: try executeOnHash(command, request, &reply)
        default: try executeOnString(command, request, &reply)
        }
    }
}
