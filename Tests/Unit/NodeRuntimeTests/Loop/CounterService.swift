import MartletController
import MartletGroups
import MartletModel
import MartletNodeRuntime

extension CommandKind {
    fileprivate static let increment = CommandKind(100)
}

extension GroupID {
    static let counter = GroupID(3)
}

/// A replicated counter, built only from public extension points.
final class CounterMachine: ReplicatedStateMachine {
    static let registration = MachineRegistration(
        group: .counter,
        commands: [.increment],
        since: .previousRelease
    ) { CounterMachine($0, reply: $1) }

    private(set) var value = 0
    private let reply: MachineRegistration.Reply

    init(_ snapshot: EncodedSnapshot, reply: @escaping MachineRegistration.Reply) {
        self.reply = reply
        value = Self.value(in: snapshot)
    }

    func apply(_ command: CommittedCommand, in replica: Replica) {
        value += 1
        if let waiter = command.waiter { reply(waiter, value) }
    }

    func snapshot() -> any MachineSnapshot { EncodedSnapshot(chunks: [ByteSlice("\(value)")]) }

    func restore(from snapshot: any MachineSnapshot, in replica: Replica) -> Bool {
        guard let snapshot = snapshot as? EncodedSnapshot else { return false }
        value = Self.value(in: snapshot)
        return true
    }

    private static func value(in snapshot: EncodedSnapshot) -> Int {
        snapshot.chunks.first.flatMap { Int($0.text) } ?? 0
    }
}

/// Serves the counter on any shard: the byte `+` increments it and `?` reads it.
final class CounterFront: ProtocolFront {
    private static let client: UInt32 = 1_000

    private let shard: Shard
    private let router: Router<CounterFront>
    private var channels: [any SessionChannel] = []

    /// On the owning shard, the origin of each request.
    private var requests: [(shard: ShardID, connection: Int)] = []

    init(_ context: FrontContext) {
        shard = context.shard
        router = Router(context.routes)
        router.attach(self)
    }

    var connectionCount: Int { channels.count }

    func advance(to now: Instant) {}
    func beginShutdown() {}
    func flush() { for channel in channels { channel.flush() } }

    func deliver(_ effects: ShardEffects) {
        for completion in effects.completions where completion.waiter.client == Self.client {
            let (origin, connection) = requests[Int(completion.waiter.request)]
            let line = "\(text(for: completion.result))\n"
            router.send(to: origin) { front in
                Array(line.utf8).withUnsafeBytes { front.channels[connection].write($0) }
            }
        }
        flush()
    }

    fileprivate func add(_ channel: any SessionChannel) -> Int {
        channels.append(channel)
        return channels.count - 1
    }

    fileprivate func submit(_ byte: UInt8, from connection: Int) {
        let origin = shard.id
        router.send(to: shard.owner(of: .counter)) { front in
            let waiter = Waiter(client: Self.client, request: UInt64(front.requests.count))
            front.requests.append((origin, connection))
            if byte == UInt8(ascii: "+") {
                front.shard.propose(.increment, body: .empty, to: .counter, for: waiter)
            } else {
                front.shard.read(.counter, for: waiter)
            }
        }
    }

    private func text(for result: CompletionResult) -> String {
        if case .custom(let value) = result { return "\(value)" }
        guard case .readable = result,
            let machine = shard.engine.replicas[.counter]?.machine as? CounterMachine
        else { return "\(result)" }
        return "\(machine.value)"
    }
}

final class CounterSession: ProtocolSession {
    private let front: CounterFront
    private var connection = 0

    init(_ front: CounterFront) { self.front = front }

    var acceptsInput: Bool { true }

    func channelOpened(_ channel: any SessionChannel) { connection = front.add(channel) }

    func receive(_ bytes: UnsafeRawBufferPointer) {
        for byte in bytes { front.submit(byte, from: connection) }
    }

    func readCompleted() {}
    func channelBecameWritable() {}
    func channelClosed() {}
}
