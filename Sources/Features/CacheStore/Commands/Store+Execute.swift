public import MartletController
public import MartletFormats
internal import MartletModel

extension Store {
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
        if command == .get, get(key, of: tenant, now: now, reply: &reply) { return }
        commandStartWork = workBytes
        withKey(key, of: tenant, now: now) { slot in
            do throws(CommandError) {
                try slot.execute(command, request, &reply)
            } catch {
                reply.error(error)
            }
        }
    }

    /// Executes a request with a valid arity whose keys are all here, and writes exactly one reply.
    func execute(
        _ command: Command,
        _ request: Request,
        inDatabase database: UInt8,
        of tenant: TenantID,
        now: Int64,
        reply: inout RESPWriter,
        reach: @escaping (CacheKey, Command.Access) throws(CommandError) -> Void
    ) {
        func run(_ part: Command, on index: Int, _ reply: inout RESPWriter) {
            let key = CacheKey(request[index], database: database)
            execute(part, request, on: key, of: tenant, now: now, reply: &reply)
        }
        let target = command.signature.target
        guard target != .key else { return run(command, on: 1, &reply) }
        let wasDeferred = defersEviction
        (defersEviction, commandStartWork) = (true, workBytes)
        defer { defersEviction = wasDeferred }
        let start = reply.count
        do throws(CommandError) {
            let keys = try command.keys(in: request).map(\.index)
            guard keys.allSatisfy({ request[$0].count <= CacheKey.bytesMax }) else {
                throw .keyTooLarge
            }
            charge(reading: keys.count)
            switch target {
            case .pairs, .compound:
                try CompoundCommand(
                    command: command,
                    request: request,
                    keys: keys,
                    store: self,
                    database: database,
                    tenant: tenant,
                    now: now,
                    reach: reach
                ).execute(&reply)
            case .keys where command == .mget:
                reply.array(keys.count)
                for index in keys {
                    run(.getstring, on: index, &reply)
                    try requireSmallReply(reply.count - start)
                }
            case .keys where command != .watch:
                var flags = RESPWriter()
                for index in keys { run(command, on: index, &flags) }
                reply.integer(flags.bytes.count { $0 == UInt8(ascii: "1") })
            default: throw .unknownCommand(request)
            }
        } catch {
            charge(bytes: reply.count - start)
            reply.truncate(to: start)
            reply.error(error)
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
        case .type: reply.status(type?.name ?? "none")
        case .dump, .restore: try executeOnDump(command, request, &reply)
        case .exportkey:
            let (size, limit) = (
                entry?.heapBytes ?? 0, request.count > 2 ? try request.integer(2) : .max
            )
            size > limit ? reply.integer(size) : reply.bulk(try exported())
        case .importkey:
            try restore(request[2])
            reply.ok()
        case .expire, .pexpire, .expireat, .pexpireat: try expire(command, request, &reply)
        case .ttl, .pttl, .expiretime, .pexpiretime: reply.integer(expiry(as: command))
        case .persist:
            reply.flag(expiresAt != 0)
            if expiresAt != 0 { update { $0.expiresAt = 0 } }
        case .incr, .decr, .incrby, .decrby, .incrbyfloat: try count(command, request, &reply)
        default:
            switch command.family {
            case .string, .general: try executeOnString(command, request, &reply)
            case .bitmap: try executeOnBitmap(command, request, &reply)
            case .hyperLogLog: try addToHyperLogLog(request, &reply)
            case .hash: try executeOnHash(command, request, &reply)
            case .fieldExpiry: try executeOnFieldExpiry(command, request, &reply)
            case .set: try executeOnSet(command, request, &reply)
            case .zset: try executeOnSortedSet(command, request, &reply)
            case .geo: try executeOnPlaces(command, request, &reply)
            case .list: try executeOnList(command, request, &reply)
            case .stream: try executeOnStream(command, request, &reply)
            }
        }
    }
}
