import MartletController
import MartletModel
import MartletNodeRuntime
import Testing

struct BookkeepingTests {
    private final class Session: FlushableSession {
        var isFlushScheduled = false
        var flushCount = 0
        var onFlush: () -> Void = {}

        func flush() {
            flushCount += 1
            onFlush()
        }
    }

    @Test func theTableIsBoundedAndReusesNumbers() {
        var table = SessionTable<String>(capacity: 2)
        #expect([table.insert("a"), table.insert("b"), table.insert("c")] == [0, 1, nil])
        table.remove(0)
        #expect(table[0] == nil && table[9] == nil && table.count == 1)
        #expect(table.insert("d") == 0)
        #expect(table.sessions == ["d", "b"])
    }

    @Test func eachSessionIsFlushedOnceIncludingThoseScheduledMeanwhile() {
        let (list, first, second) = (FlushList<Session>(), Session(), Session())
        first.onFlush = { list.schedule(second) }
        list.schedule(first)
        list.schedule(first)
        list.flushAll()
        list.flushAll()
        #expect([first.flushCount, second.flushCount] == [1, 1])
    }

    @Test func shardsShareOneBudget() {
        let step = BudgetAccount.publishStepBytes
        let budget = SharedBudget(limit: 2 * step)
        var (first, second) = (BudgetAccount(budget), BudgetAccount(budget))
        first.add(10, for: .soleTenant)
        #expect([first.usedBytes, second.usedBytes] == [10, 0])
        first.add(step, for: .soleTenant)
        second.add(step, for: .soleTenant)
        #expect(first.isExceeded && second.isExceeded)
        first.add(-step, for: .soleTenant)
        first.add(-10, for: .soleTenant)
        #expect(second.available(to: .soleTenant) == step)
    }

    @Test func aTimeoutOfAnySizeGivesADeadline() {
        let context = RequestContext(Identity(user: "ann"), timeoutNanoseconds: 5, at: Instant(10))
        #expect(context.identity == Identity(user: "ann"))
        #expect(!context.isExpired(at: Instant(14)) && context.isExpired(at: Instant(15)))
        let patient = RequestContext(.anonymous, timeoutNanoseconds: .max, at: Instant(10))
        #expect(patient.deadline == Instant(.max))
    }
}
