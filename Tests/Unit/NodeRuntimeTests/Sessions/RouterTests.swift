import MartletEnvironment
import MartletGroups
import MartletModel
import MartletNodeRuntime
import Synchronization
import Testing

struct RouterTests {
    private final class Front: ProtocolFront {
        let router: Router<Front>
        var received: [Int] = []
        var flushCount = 0
        let connectionCount = 0

        init(_ hub: RouterHub) {
            router = Router(hub)
            router.attach(self)
        }

        func advance(to now: Instant) {}
        func deliver(_ effects: ShardEffects) {}
        func flush() { flushCount += 1 }
        func beginShutdown() {}
    }

    private final class Mailbox: FrontMailbox {
        private let queue = Mutex<[FrontWork]>([])

        func post(_ work: FrontWork) { queue.withLock { $0.append(work) } }

        /// Returns the number of batches.
        func drain(into front: Front) -> Int {
            let batches = queue.withLock { queue in
                defer { queue = [] }
                return queue
            }
            for work in batches { work.run(on: [front]) }
            return batches.count
        }
    }

    private final class InlineWorkers: Workers {
        func submit(_ standing: JobAdmission, _ job: @escaping @Sendable () -> Void) -> WorkTicket?
        {
            job()
            return WorkTicket(number: 1)
        }

        func cancel(_ ticket: WorkTicket) {}
    }

    private let mailboxes = [Mailbox(), Mailbox(), Mailbox()]

    private func hub(_ number: Int, requestFlush: @escaping () -> Void = {}) -> RouterHub {
        RouterHub(shard: ShardID(number), mailboxes: mailboxes, requestFlush: requestFlush)
    }

    @Test func aMessageForTheOwnShardIsADirectCall() {
        let front = Front(hub(0) { Issue.record("nothing was buffered") })
        front.router.send(to: .home) { $0.received.append(1) }
        #expect(front.received == [1])
    }

    @Test func messagesForAnotherShardCrossAsOneOrderedBatch() {
        var requests = 0
        let routes = hub(0) { requests += 1 }
        let (source, target) = (Front(routes), Front(hub(2)))
        for number in 1...3 { source.router.send(to: ShardID(2)) { $0.received.append(number) } }
        #expect(mailboxes[2].drain(into: target) == 0)
        routes.flush()
        #expect(mailboxes[2].drain(into: target) == 1)
        #expect(target.received == [1, 2, 3])
        #expect(target.flushCount == 1)
        #expect(requests == 1)
    }

    @Test func aBroadcastReachesEveryOtherShard() {
        let hubs = (0..<3).map { hub($0) }
        let fronts = hubs.map { Front($0) }
        fronts[1].router.broadcast { $0.received.append(7) }
        hubs[1].flush()
        for (mailbox, front) in zip(mailboxes, fronts) { _ = mailbox.drain(into: front) }
        #expect(fronts.map(\.received) == [[7], [], [7]])
    }

    @Test func aWorkerResultComesBackThroughTheMailbox() {
        let front = Front(hub(1))
        let ticket = front.router.offload(to: InlineWorkers()) {
            42
        } completion: {
            $0.received.append($1)
        }
        #expect(ticket != nil)
        #expect(front.received == [])
        #expect(mailboxes[1].drain(into: front) == 1)
        #expect(front.received == [42])
    }
}
