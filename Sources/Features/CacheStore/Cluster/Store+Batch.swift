public import MartletBytes
public import MartletCacheScripts
public import MartletController
internal import MartletRESPWire

extension Store {
    /// Executes the first units of a batch, until their replies or their work exceed a soft limit.
    ///
    /// `isBacked` says that this store holds copies of a keyspace's keys for one round of batches.
    /// `partcount` leaves out the keys of database 0 with the prefixes in `uncounted`.
    /// Without a `reach`, scripts can use only the keys that they declare.
    public func execute(
        _ operations: [Operation],
        of batch: Batch,
        now: Int64,
        scripts: ScriptEngine,
        isBacked: Bool = false,
        uncounted: [ByteSlice] = [],
        reach: (any ScriptReach)? = nil
    ) -> BatchResult {
        var reply = RESPWriter(batch.version)
        var (lengths, surcharge) = ([Int](), Surcharge.zero)
        lengths.reserveCapacity(operations.count)
        let formerWork = workBytes
        for count in batch.units
        where reply.count < Batch.softReplyBytes && workBytes &- formerWork < Batch.softWorkBytes {
            let (unit, start) = (operations[lengths.count..<lengths.count + count], reply.count)
            guard unit.contains(where: \.isScript) else {
                let formerBytes = generatedBytes
                execute(unit, reply: &reply, lengths: &lengths) {
                    if $0.command == .partcount, $0.database == 0, !uncounted.isEmpty {
                        $1.array(1)
                        $1.integer(
                            countKeys(in: $0.partition, of: batch.tenant, outside: uncounted)
                        )
                    } else if $0.command == .importkey, !isBacked {
                        importOrDrop($0, of: batch.tenant, now: now, reply: &$1)
                    } else {
                        execute($0, of: batch.tenant, now: now, scripts: scripts, reply: &$1)
                    }
                }
                surcharge.writtenBytes += generatedBytes &- formerBytes
                continue
            }
            // The batches of a round share the soft limit, as the tenant is charged only afterwards.
            if isBacked, workBytes > Batch.softWorkBytes { break }
            let scope = OwnerScope(
                in: self,
                of: batch.tenant,
                now: now,
                isBacked: isBacked,
                reach: reach
            )
            var runner = ScriptRunner(scripts, on: self, for: batch.tenant, now: now, scope: scope)
            execute(unit, reply: &reply, lengths: &lengths) { runner.execute($0, reply: &$1) }
            guard scope.needsKeys || runner.stopReply != nil, scope.rollBack() else {
                surcharge.add(runner.surcharge)
                continue
            }
            reply.truncate(to: start)
            lengths.removeLast(count)
            guard !scope.needsKeys, let error = runner.stopReply else {
                if lengths.isEmpty { return .needsKeys }
                break
            }
            for _ in unit { reply.encoded(error) }
            lengths += repeatElement(error.count, count: count)
        }
        return lengths.isEmpty
            ? .rejected : .replies(lengths: lengths, bytes: reply.slice, surcharge: surcharge)
    }

    /// A key that does not fit must not keep its old value beside the new values of the unit's other keys.
    private func importOrDrop(
        _ operation: Operation,
        of tenant: TenantID,
        now: Int64,
        reply: inout RESPWriter
    ) {
        guard let key = operation.key else { preconditionFailure("the operation has no key") }
        let start = reply.count
        execute(.importkey, operation.request, on: key, of: tenant, now: now, reply: &reply)
        if reply.isError(at: start) { put(nil, at: key, of: tenant, now: now) }
    }

    private func countKeys(
        in partition: Int,
        of tenant: TenantID,
        outside prefixes: [ByteSlice]
    ) -> Int {
        guard let table = table(partition, of: tenant) else { return 0 }
        let entries = table.entries[0..<table.count]
        workBytes &+= Glob("*").cost(ofMatching: entries)
        return entries.count { !prefixes.contains(where: $0.key.hasPrefix) }
    }

    /// Gives a copy of a backed key a version for `WATCH` that is the same on every node.
    public func setVersion(of key: CacheKey, revision: Int64, tenant: TenantID, now: Int64) {
        var writer = ByteWriter()
        writer.integer(revision)
        if let value = value(of: key, of: tenant, now: now) {
            writer.integer(value.expiresAt)
            writer.slice(value.bytes)
        }
        let version = Int64(FNV1a.hash(of: writer.slice) >> 1)
        _ = withKey(key, of: tenant, now: now) {
            $0.space.watch(key.hash, in: key.database, fresh: version)
        }
    }

    /// Runs a unit's operations within the limits of a unit, and appends the length of each reply.
    ///
    /// A unit ends at a `checkversion` that fails, and its other operations get null. Of the writes
    /// to strings and hashes, the limits stop either all or none.
    func execute(
        _ unit: ArraySlice<Operation>,
        reply: inout RESPWriter,
        lengths: inout [Int],
        run: (Operation, inout RESPWriter) -> Void
    ) {
        var isAborted = false
        let formerWork = workBytes
        let hasLargeOffsets = unit.reduce(0) { $0 + paddedLength($1) } > Batch.workBytesMax
        let isRejected = hasLargeOffsets && paddingWithoutEviction(unit) > Batch.softWorkBytes
        defersEviction = hasLargeOffsets
        unitStartWork = workBytes
        defer { (defersEviction, discardsLongReplies, unitStartWork) = (false, false, nil) }
        for operation in unit {
            let (start, maySkip) = (reply.count, !operation.isWrite || operation.isScript)
            discardsLongReplies = start > Batch.replyBytesMax
            if isAborted {
                reply.null()
            } else if discardsLongReplies, maySkip {
                reply.error(.replyTooLarge)
            } else if isRejected
                || workBytes &- formerWork > Batch.workBytesMax && maySkip
            {
                reply.error(.tooMuchWork)
            } else {
                run(operation, &reply)
                workBytes &+= reply.count - start
            }
            if operation.command == .checkversion, reply.bytes[start + 1] != UInt8(ascii: "1") {
                isAborted = true
            }
            if discardsLongReplies, reply.count - start > Batch.shortReplyBytes {
                reply.truncate(to: start)
                reply.error(.replyTooLarge)
            }
            lengths.append(reply.count - start)
        }
    }

    /// Executes an operation on one key.
    @discardableResult
    func reply(to operation: Operation, of tenant: TenantID, now: Int64) -> ByteSlice {
        guard let key = operation.key else { preconditionFailure("the operation has no key") }
        return RESPWriter.encode {
            execute(operation.command, operation.request, on: key, of: tenant, now: now, reply: &$0)
        }
    }

    /// Executes any operation but a script.
    func execute(
        _ operation: Operation,
        of tenant: TenantID,
        now: Int64,
        scripts: ScriptEngine,
        reply: inout RESPWriter
    ) {
        let (command, request, database) = (
            operation.command, operation.request, operation.database
        )
        if let key = operation.key {
            execute(command, request, on: key, of: tenant, now: now, reply: &reply)
        } else if command == .partscript {
            // Compiling may take long, so the batch ends here.
            workBytes &+= Batch.softWorkBytes
            scripts.apply(request, for: tenant, reply: &reply)
        } else if operation.isOnPartition {
            execute(
                command,
                request,
                onPartition: operation.partition,
                database: database,
                of: tenant,
                now: now,
                reply: &reply
            )
        } else {
            execute(command, request, inDatabase: database, of: tenant, now: now, reply: &reply)
        }
    }

    /// The length to which a valid `SETRANGE` pads a shorter string; zero for other operations.
    private func paddedLength(_ operation: Operation) -> Int {
        let request = operation.request
        guard operation.command == .setrange, let offset = request[2].integer, !request[3].isEmpty
        else { return 0 }
        let room = min(Self.valueBytesMax, entryBytesMax - request[1].count) - request[3].count
        return offset > 0 && offset <= room ? Int(offset) : 0
    }

    /// The most that a unit can pad, given that a string keeps its length until another kind of write.
    private func paddingWithoutEviction(_ unit: ArraySlice<Operation>) -> Int {
        var lengths: [CacheKey: Int] = [:]
        var total = 0
        for operation in unit where operation.isWrite {
            guard let key = operation.key else {
                lengths = [:]
                continue
            }
            let length = lengths[key] ?? 0
            let padding = max(0, paddedLength(operation) - length)
            lengths[key] = operation.command == .setrange ? length + padding : nil
            total += padding
        }
        return total
    }
}
