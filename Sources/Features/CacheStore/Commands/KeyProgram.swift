internal import MartletBytes
internal import MartletController
internal import MartletRESPWire

/// Commands that a coordinator has an owner execute on one key, instead of copying the key.
///
/// A program is a sequence of *steps*, whose form is part of the peer protocol:
///
///     RESP version: 1 byte · count: varint · the command's name and its arguments after the key
///
/// The name and each argument are a length and bytes.
struct KeyProgram {
    /// A rehearsal starts no further step after this much work, or this many bytes of replies.
    private static let rehearsedWorkBytes = Batch.workBytesMax / 2
    private static let rehearsedReplyBytes = 8 << 20

    private struct Step {
        let command: Command
        let request: Request
        let version: RESPVersion
    }

    private let encoded: ByteSlice
    private let key: CacheKey
    private let tenant: TenantID
    private let store: Store
    private let now: Int64

    init(_ encoded: ByteSlice, on key: CacheKey, of tenant: TenantID, in store: Store, now: Int64) {
        self.encoded = encoded
        self.key = key
        self.tenant = tenant
        self.store = store
        self.now = now
    }

    static func step(
        _ command: Command,
        _ arguments: some Collection<ByteSlice>,
        in version: RESPVersion
    ) -> ByteSlice {
        var writer = ByteWriter()
        writer.byte(version.rawValue)
        writer.varint(UInt64(arguments.count))
        writer.lengthPrefixed(command.encodedName)
        for argument in arguments { writer.lengthPrefixed(argument) }
        return writer.slice
    }

    /// Executes the first steps and undoes them.
    ///
    /// The reply is null for an absent key. Otherwise it is an array of the work that was done, and then
    /// the encoded reply of each executed step.
    func rehearse(_ reply: inout RESPWriter) {
        guard let steps = decode() else { return reply.error(.syntax) }
        guard store.contains(key, of: tenant, now: now) else { return reply.null() }
        let (formerWork, formerBytes) = (store.workBytes, store.generatedBytes)
        var (replies, replyBytes) = ([ByteSlice](), 0)
        withoutInterruption {
            // The limits on work bound the changes.
            let savepoint = Savepoint(in: store, of: tenant, now: now, undoBytesMax: .max)
            for step in steps
            where store.workBytes &- formerWork < Self.rehearsedWorkBytes
                && replyBytes < Self.rehearsedReplyBytes
            {
                if step.command.signature.access.contains(.write) { savepoint.save(key) }
                let result = execute(step)
                replies.append(result)
                replyBytes += result.count
            }
            savepoint.rollBack()
        }
        store.generatedBytes = formerBytes
        reply.array(1 + replies.count)
        reply.integer(store.workBytes &- formerWork)
        for result in replies { reply.bulk(result) }
    }

    /// Executes steps that have succeeded in a rehearsal.
    ///
    /// A key that has expired or been evicted since then stays absent, because the steps alone would make a
    /// value that it never had. For the same reason the key is dropped if a step fails.
    func apply(_ reply: inout RESPWriter) {
        guard let steps = decode() else { return reply.error(.syntax) }
        withoutInterruption {
            guard store.contains(key, of: tenant, now: now),
                steps.contains(where: { execute($0).isErrorReply })
            else { return }
            store.put(nil, at: key, of: tenant, now: now)
        }
        reply.ok()
    }

    /// Keeps eviction and the work of the unit's other operations from affecting the steps.
    private func withoutInterruption(_ body: () -> Void) {
        let (wasDeferred, unitStartWork) = (store.defersEviction, store.unitStartWork)
        (store.defersEviction, store.unitStartWork) = (true, nil)
        body()
        (store.defersEviction, store.unitStartWork) = (wasDeferred, unitStartWork)
    }

    private func execute(_ step: Step) -> ByteSlice {
        var reply = RESPWriter(step.version)
        store.execute(step.command, step.request, on: key, of: tenant, now: now, reply: &reply)
        store.charge(changing: 1, bytes: reply.count)
        return reply.slice
    }

    /// Nil if the program is malformed.
    private func decode() -> [Step]? {
        var (reader, steps) = (ByteReader(encoded), [Step]())
        do throws(DecodeError) {
            while !reader.isAtEnd {
                let (version, count) = try (RESPVersion(rawValue: reader.byte()), reader.varint())
                var arguments = [try reader.lengthPrefixed(), key.bytes]
                for _ in 0..<count { arguments.append(try reader.lengthPrefixed()) }
                let request = Request(arguments)
                guard let version, let command = Command(request), command.isStep,
                    command.signature.accepts(argumentCount: request.count)
                else { return nil }
                steps.append(Step(command: command, request: request, version: version))
            }
        } catch {
            return nil
        }
        return steps
    }
}

extension Command {
    fileprivate var isStep: Bool {
        self == .getstring || self == .exists || self == .touch
            || signature.target == .key && !isInternal
    }
}
